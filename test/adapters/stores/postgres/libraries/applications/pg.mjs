export function openShop(pool) {
  return async ({ customer, articles }) => {
    await pool.query('insert into visits (customer) values ($1)', [customer])
    const client = await pool.connect()
    try {
      await client.query('begin')
      const { rows } = await client.query('insert into orders (customer) values ($1) returning id', [customer])
      const { id } = rows[0]
      for (const article of articles) {
        await client.query('insert into items (order_id, article) values ($1, $2)', [id, article])
        await client.query('update stock set pieces = pieces - 1 where article = $1', [article])
      }
      await client.query('commit')
      return id
    } catch (error) {
      await client.query('rollback')
      throw error
    } finally {
      client.release()
    }
  }
}
