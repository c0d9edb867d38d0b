import MartletBytes
import Testing

@testable import MartletKafkaFront

struct ClosingReplyTests {
    @Test(arguments: [false, true]) func noResponseFollowsTheClosingRequest(isAnswered: Bool) {
        var queue = ReplyQueue()
        let requests = (0..<4).map { _ in queue.open(byteCount: 1, isProduce: false) }
        queue.answer(requests[2], Reply(pieces: ["ccc"]))
        queue.answer(requests[1], isAnswered ? Reply(pieces: ["bb"]) : nil)
        queue.discard(after: requests[1])
        queue.answer(requests[3], Reply(pieces: ["dddd"]))
        queue.answer(requests[0], Reply(pieces: ["a"]))
        let sizes = requests.compactMap { _ in queue.takePart()?.byteCount }
        #expect(sizes == (isAnswered ? [1, 2] : [1]))
        #expect(queue.isEmpty && queue.waitingBytes == 0)
    }
}
