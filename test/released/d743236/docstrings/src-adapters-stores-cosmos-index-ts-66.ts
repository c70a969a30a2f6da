
import { ChangeFeedStartFrom, type Database } from '@azure/cosmos'
import { cosmos } from 'effectively-once/cosmos'
declare const database: Database
const store = cosmos(database.container('orders'), { own: database.container('once'), ChangeFeedStartFrom })

export {}
