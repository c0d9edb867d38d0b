/// The limits of one tenant's registry; docs/services/schemas.md lists them for users.
enum RegistryLimits {
    /// Long enough for a topic's name, a hyphen and a record's full name.
    static let nameBytes = 512
    static let subjects = 20_000

    /// Including soft-deleted ones; a subject's versions are stored under one key.
    static let versionsPerSubject = 1_000
    static let versions = 200_000

    /// Every node that serves the tenant keeps its schemas in memory.
    static let schemas = 20_000
    static let schemaBytes = 64 << 20

    /// One schema's metadata as JSON, which is stored under the same key as its text.
    static let metadataBytes = 64 << 10

    /// A request's body, which holds a schema with JSON escapes.
    static let bodyBytes = 4 << 20

    /// The text in one response to `GET /schemas`.
    static let listedBytes = 16 << 20

    /// Parsed schemas that a node caches for the tenant, if they fit in its memory.
    static let parsedSchemas = 4_096

    /// The time for one request's comparisons, and for its attempts to commit.
    static let requestDuration = Duration.seconds(20)

    /// The time for decoding one page of the console's messages.
    static let decodingDuration = Duration.seconds(2)
}
