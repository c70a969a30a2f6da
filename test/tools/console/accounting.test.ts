import { memory } from '../../../tools/memory/store/index.ts'
import { Desk } from '../../admin/refused/desk.ts'
import { accountingCases } from './accounting.cases.ts'

accountingCases(async () => new Desk(memory()))
