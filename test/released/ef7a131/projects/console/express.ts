import { operatorConsole } from 'effectively-once/console'
import express from 'express'
import { once, port, printAddress, staffOf, type User } from './shop.ts'

type SignedIn = express.Request & { staff?: User | undefined }

const app = express()
app.use(express.json())
app.use((request: SignedIn, _response, next) => {
  request.staff = staffOf(request.headers.cookie)
  next()
})

// #region mount
const operations = operatorConsole(once, {
  authorize: ({ staff }: SignedIn) => staff && { name: staff.email, role: staff.isAdmin ? 'operator' : 'viewer' },
})
app.use('/operations', operations)
// #endregion

const server = app.listen(port, '127.0.0.1', () => printAddress(server.address()))
