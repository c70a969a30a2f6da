import { Column, Entity, PrimaryGeneratedColumn } from 'typeorm'

@Entity('orders')
export class Order {
  @PrimaryGeneratedColumn() id!: number
  @Column('text') customer!: string
}

@Entity('items')
export class Item {
  @PrimaryGeneratedColumn() id!: number
  @Column('int', { name: 'order_id' }) orderId!: number
  @Column('text') article!: string
}
