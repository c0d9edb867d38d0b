internal import MartletKeyspace

extension KeyspaceMachine: SizedStateMachine {
    public var dataByteCount: Int { keyspace.byteCount }

    public var indexByteCount: Int? { inspect { $0.valueLayout == nil } ? nil : memoryByteCount }
}
