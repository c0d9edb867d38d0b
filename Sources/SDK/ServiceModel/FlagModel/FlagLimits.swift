/// The limits of flag definitions and their evaluation; docs/services/flags.md lists them for users.
package enum FlagLimits {
    /// A definition as compact JSON, so that two copies fit in one etcd transaction.
    package static let definitionBytesMax = 512 << 10

    /// A definition as it is written, with its white space.
    package static let sourceBytesMax = 4 << 20
    package static let flagsMax = 2_000
    package static let variantsMax = 256

    /// The name of a flag, a variant or an evaluator, and a semantic version.
    package static let keyBytesMax = 256

    /// One `metadata` object; that of the set is repeated in every flag of a bulk response.
    package static let metadataBytesMax = 2 << 10

    /// The nesting of JSON values, and of rules with their references expanded.
    package static let depthMax = 64

    /// The cost of one flag: a step is one operator, one list item or `bytesPerStep` of text.
    package static let stepsMax = 100_000

    /// The cost of all flags of one bulk evaluation.
    package static let bulkStepsMax = 1_000_000
    package static let bytesPerStep = 32
}
