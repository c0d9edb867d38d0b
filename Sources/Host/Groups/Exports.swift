// A shard's API is made of these modules' types, so its clients need only import Groups.
@_exported public import ControlPlane
@_exported public import KeyspaceService
@_exported public import KeyspaceWire
@_exported public import PartitionService
@_exported public import Replication
