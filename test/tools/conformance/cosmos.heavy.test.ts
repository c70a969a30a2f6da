import { isRealAccount } from '../../support/azure/cosmos/account.ts'
import { cosmosHarness } from '../../support/harnesses/cosmos.ts'
import { runConformance } from './run.ts'
import { storeCases } from './store-cases.ts'

runConformance(storeCases, { cosmos: cosmosHarness }, isRealAccount ? ['cosmos', 'cosmos-azure'] : ['cosmos'])
