
import mongoose from 'mongoose'
import { joinMongoose, mongodb } from 'effectively-once/mongodb'
const store = mongodb(joinMongoose(mongoose))

export {}
