public import ControlPlane
internal import Keyspace
public import KeyspaceService

extension KeyspaceMachine: SizedStateMachine {
    public var dataByteCount: Int { keyspace.byteCount }
}
