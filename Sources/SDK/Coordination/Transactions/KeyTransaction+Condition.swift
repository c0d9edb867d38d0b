internal import MartletModel

extension KeyTransaction {
    /// How a key's property must relate to a given value.
    public enum Comparison: Sendable {
        /// The property equals the value.
        case equal

        /// The property differs from the value.
        case notEqual

        /// The property is less than the value.
        case less

        /// The property is greater than the value.
        case greater

        fileprivate var result: Compare.CompareResult {
            switch self {
            case .equal: .equal
            case .notEqual: .notEqual
            case .less: .less
            case .greater: .greater
            }
        }
    }

    /// A test of the state before a transaction.
    ///
    /// The version and the revisions of a missing key are zero.
    public struct Condition: Sendable {
        let compare: Compare

        /// Holds if a key exists.
        ///
        /// - Parameter key: The key.
        /// - Returns: The condition.
        public static func exists<Value>(_ key: Key<Value>) -> Condition {
            version(of: key, .greater, 0)
        }

        /// Holds if a key does not exist.
        ///
        /// - Parameter key: The key.
        /// - Returns: The condition.
        public static func missing<Value>(_ key: Key<Value>) -> Condition {
            version(of: key, .equal, 0)
        }

        /// Holds if an entry's key has been neither written nor deleted since the entry was read.
        ///
        /// - Parameter entry: The result of an earlier read.
        /// - Returns: The condition.
        public static func unchanged<Value>(_ entry: KeyEntry<Value>) -> Condition {
            modRevision(of: entry.key, .equal, entry.modRevision)
        }

        /// Holds if no existing key of a range was written after a revision; deletions go unnoticed.
        ///
        /// - Parameters:
        ///   - range: The keys.
        ///   - revision: The revision of an earlier read.
        /// - Returns: The condition.
        public static func noWrites<Value>(
            in range: KeyRange<Value>,
            after revision: Int64
        ) -> Condition {
            let (key, end) = range.bounds
            let next = min(revision, .max - 1) + 1
            var compare = Condition(key, .less, .mod, .modRevision(next)).compare
            compare.rangeEnd = end
            return Condition(compare: compare)
        }

        /// Compares a key's encoded value bytewise; it never holds for a missing key.
        ///
        /// - Parameters:
        ///   - key: The key.
        ///   - comparison: How the stored value must relate to `value`.
        ///   - value: The value to compare with.
        /// - Returns: The condition.
        /// - Throws: ``MartletError`` if the value cannot be encoded.
        public static func value<Value>(
            of key: Key<Value>,
            _ comparison: Comparison,
            _ value: Value
        ) throws -> Condition {
            Condition(key.slice, comparison, .value, .value(ByteSlice(try key.codec.encode(value))))
        }

        /// Compares the number of writes since a key was created.
        ///
        /// - Parameters:
        ///   - key: The key.
        ///   - comparison: How its version must relate to `version`.
        ///   - version: The version to compare with.
        /// - Returns: The condition.
        public static func version<Value>(
            of key: Key<Value>,
            _ comparison: Comparison,
            _ version: Int64
        ) -> Condition {
            Condition(key.slice, comparison, .version, .version(version))
        }

        /// Compares the revision that created a key.
        ///
        /// - Parameters:
        ///   - key: The key.
        ///   - comparison: How that revision must relate to `revision`.
        ///   - revision: The revision to compare with.
        /// - Returns: The condition.
        public static func createRevision<Value>(
            of key: Key<Value>,
            _ comparison: Comparison,
            _ revision: Int64
        ) -> Condition {
            Condition(key.slice, comparison, .create, .createRevision(revision))
        }

        /// Compares the revision that last changed a key.
        ///
        /// - Parameters:
        ///   - key: The key.
        ///   - comparison: How that revision must relate to `revision`.
        ///   - revision: The revision to compare with.
        /// - Returns: The condition.
        public static func modRevision<Value>(
            of key: Key<Value>,
            _ comparison: Comparison,
            _ revision: Int64
        ) -> Condition {
            Condition(key.slice, comparison, .mod, .modRevision(revision))
        }

        /// Holds if a key is attached to a lease.
        ///
        /// - Parameters:
        ///   - key: The key.
        ///   - lease: The lease, or nil for a key that has none or is missing.
        /// - Returns: The condition.
        public static func lease<Value>(of key: Key<Value>, is lease: LeaseID?) -> Condition {
            Condition(key.slice, .equal, .lease, .lease(lease?.rawValue ?? 0))
        }

        /// Holds while a lock is held, which keeps a former holder from writing.
        ///
        /// - Parameter lock: The lock.
        /// - Returns: The condition.
        public static func holding(_ lock: DistributedLock) -> Condition {
            createRevision(of: lock.key, .equal, lock.fencingToken)
        }

        /// Holds during a leadership, which keeps a former leader from writing.
        ///
        /// - Parameter leadership: The leadership.
        /// - Returns: The condition.
        public static func holding(_ leadership: Leadership) -> Condition {
            holding(leadership.lock)
        }
    }
}

extension KeyTransaction.Condition {
    fileprivate init(
        _ key: ByteSlice,
        _ comparison: KeyTransaction.Comparison,
        _ target: Compare.CompareTarget,
        _ operand: Compare.TargetUnion
    ) {
        self.init(
            compare: Compare(
                result: comparison.result,
                target: target,
                key: key,
                targetUnion: operand
            )
        )
    }
}
