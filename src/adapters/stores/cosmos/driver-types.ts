/**
 * The members of `@azure/cosmos` that the store calls.
 *
 * @module
 */

export interface CosmosResponse {
  readonly headers?: Readonly<Record<string, unknown>> | undefined
}

export interface CosmosResource<Resource> extends CosmosResponse {
  readonly resource?: Resource | undefined
  readonly statusCode?: number | undefined
  readonly substatus?: number | undefined
}

export interface CosmosAccountSettings {
  readonly enableMultipleWritableLocations: boolean
  readonly consistencyPolicy: string
}

export interface CosmosContainerSettings {
  readonly _rid: string
  readonly defaultTtl?: number | null | undefined
  readonly partitionKey?: { readonly paths: readonly string[]; readonly version?: number | undefined } | undefined
  readonly uniqueKeyPolicy?: { readonly uniqueKeys: readonly unknown[] } | undefined
}

export interface CosmosBatchResponse extends CosmosResponse {
  readonly result?:
    | readonly {
        readonly statusCode: number
        readonly subStatusCode?: number | undefined
        readonly eTag?: string | undefined
      }[]
    | undefined
}

export interface CosmosQuery {
  hasMoreResults(): boolean
  fetchNext(): Promise<{ readonly resources: readonly unknown[] | undefined }>
}

export interface CosmosFeed {
  readNext(): Promise<
    CosmosResponse & { readonly result: unknown; readonly statusCode: number; readonly continuationToken: string }
  >
}

/** The class `ChangeFeedStartFrom`. */
export interface CosmosFeedStart {
  Beginning(): object
  Now?(): object
  Continuation(token: string): object
}

/** A `Container`. */
export interface CosmosContainer {
  readonly id: string
  readonly database: {
    readonly id: string
    readonly client: { getDatabaseAccount(options?: object): Promise<CosmosResource<CosmosAccountSettings>> }
    readonly containers: { create(settings: object, options?: object): Promise<CosmosResponse> }
  }
  readonly items: {
    batch(operations: readonly object[], partitionKey: unknown, options?: object): Promise<CosmosBatchResponse>
    query(query: unknown, options?: object): CosmosQuery
    getChangeFeedIterator(options?: object): CosmosFeed
  }
  item(id: string, partitionKey: string): { read(options?: object): Promise<CosmosResource<unknown>> }
  read(options?: object): Promise<CosmosResource<CosmosContainerSettings>>
}
