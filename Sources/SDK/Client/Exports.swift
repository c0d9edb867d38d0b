@_exported public import MartletCoordination
