// A shard's API is made of these modules' types, so its clients need only import Groups.
@_exported public import MartletFormats
@_exported public import MartletStorage
