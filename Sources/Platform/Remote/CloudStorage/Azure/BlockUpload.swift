internal import MartletModel
internal import NIOHTTP1
internal import Synchronization

/// An upload to Azure, as blocks that one request commits.
final class BlockUpload: MultipartUpload {
    private let client: BucketClient
    private let key: String

    /// Part of each block's ID, so that concurrent uploads of one key cannot mix their blocks.
    private let id = UInt64.random(in: 0 ... .max)
    private let numbers = Mutex<Set<Int>>([])

    init(client: BucketClient, key: String) {
        self.client = client
        self.key = key
    }

    func putPart(_ number: Int, at offset: Int, _ bytes: ByteSlice) async throws(ObjectStoreError) {
        var request = BucketRequest(method: .PUT, action: "s3:PutObject", key: key, body: bytes)
        request.query = ["comp": "block", "blockid": blockID(number)]
        try await client.send(request)
        numbers.withLock { _ = $0.insert(number) }
    }

    /// `Latest` also finds committed blocks, so the request can be repeated after a lost response.
    func complete() async throws(ObjectStoreError) {
        let blocks = numbers.withLock { $0 }.sorted().map { "<Latest>\(blockID($0))</Latest>" }
        var request = BucketRequest(method: .PUT, action: "s3:PutObject", key: key)
        request.query = ["comp": "blocklist"]
        request.headers["content-type"] = "application/xml"
        request.body = ByteSlice(
            "<?xml version=\"1.0\" encoding=\"utf-8\"?><BlockList>\(blocks.joined())</BlockList>"
        )
        do {
            try await client.send(request)
        } catch {
            // Another write of the key has discarded the blocks, so writing again may succeed.
            throw error.kind == .notFound ? ObjectStoreError(.unavailable, error.message) : error
        }
    }

    /// Azure discards the blocks after a week, or with the next write of the key.
    func abort() async {}

    /// All IDs of a blob's blocks must have the same length.
    private func blockID(_ number: Int) -> String {
        var writer = ByteWriter()
        writer.integer(id)
        writer.integer(UInt32(number))
        return Base64.encode(writer.slice).text
    }
}
