// A shard's API is made of these modules' types, so its clients need only import Groups.
@_exported public import MartletControlPlane
@_exported public import MartletKeyspaceService
@_exported public import MartletKeyspaceWire
@_exported public import MartletPartitionService
@_exported public import MartletReplication
@_exported public import MartletValueFiles
