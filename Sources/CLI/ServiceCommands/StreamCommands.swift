package import ArgumentParser

/// The commands that work with topics and their records.
package enum StreamCommands {
    package static let topics: any ParsableCommand.Type = Topics.self
    package static let produce: any ParsableCommand.Type = Produce.self
    package static let consume: any ParsableCommand.Type = Consume.self
    package static let consumerGroups: any ParsableCommand.Type = ConsumerGroups.self
    package static let queues: any ParsableCommand.Type = Queues.self
    package static let query: any ParsableCommand.Type = QueryCommand.self
    package static let mirror: any ParsableCommand.Type = MirrorCommand.self
    package static let schema: any ParsableCommand.Type = SchemaCommand.self
}
