// Topic settings and administrative errors are used throughout the front.
@_exported public import MartletOperations
