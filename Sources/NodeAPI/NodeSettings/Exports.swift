// The settings are made of these types.
@_exported public import MartletHost
