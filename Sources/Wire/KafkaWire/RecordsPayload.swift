public import MartletModel

/// Record batches as they lie in a request or go into a response.
///
/// What is read is one slice. What is written may be many: a batch whose first bytes were stamped is
/// those bytes and a slice of the rest.
public typealias RecordsPayload = ByteSlices
