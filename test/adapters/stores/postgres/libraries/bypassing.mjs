/**
 * Real libraries, changed as a later release might be: each keeps the methods that `joinPool` replaces, but one kind of call no
 * longer uses them. Each function returns the library and a function that closes it.
 */
import { MikroORM } from '@mikro-orm/postgresql'
import Knex from 'knex'
import { Sequelize } from 'sequelize'
import { DataSource } from 'typeorm'

/** A view of `owner` that keeps the present method when `joinPool` replaces it. */
const keeping = (owner, name) => Object.create(owner, { [name]: { value: owner[name].bind(owner) } })

function knexWith(method, connection) {
  const knex = Knex({ client: 'pg', connection })
  knex.client[method] = knex.client[method].bind(keeping(knex.client, 'acquireConnection'))
  return [knex, () => knex.destroy()]
}

function sequelizeWith(method, url) {
  const sequelize = new Sequelize(url, { logging: false })
  const connectionManager = { value: keeping(sequelize.connectionManager, 'getConnection') }
  sequelize[method] = sequelize[method].bind(Object.create(sequelize, { connectionManager }))
  return [sequelize, () => sequelize.close()]
}

function typeOrm(url) {
  const source = new DataSource({ type: 'postgres', url })
  const { driver } = source
  driver.createQueryRunner = driver.createQueryRunner.bind(keeping(driver, 'obtainMasterConnection'))
  return source
}

export const bypassing = {
  'Knex in queries': (url) => knexWith('runner', url),
  'Knex in transactions': (url) => knexWith('transaction', url),
  'Sequelize in queries': (url) => sequelizeWith('query', url),
  'Sequelize in transactions': (url) => sequelizeWith('transaction', url),
  'TypeORM before initialize()': (url) => [typeOrm(url), () => {}],
  async 'TypeORM after initialize()'(url) {
    const source = await typeOrm(url).initialize()
    return [source, () => source.destroy()]
  },
  async 'MikroORM with a second pool'(clientUrl) {
    const init = () => MikroORM.init({ clientUrl, entities: [], discovery: { warnWhenNoEntities: false } })
    const [orm, second] = [await init(), await init()]
    await orm.connect()
    const { connection } = second.driver
    const method = 'getKnex' in connection ? 'begin' : 'getClient'
    orm.driver.connection[method] = connection[method].bind(connection)
    return [orm, () => Promise.all([orm.close(), second.close()])]
  },
}
