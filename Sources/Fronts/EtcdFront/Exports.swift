// The handlers translate requests into these operations.
@_exported public import MartletOperations
