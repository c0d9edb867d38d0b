import MartletModel
import MartletRemote

/// The responses of an S3 server.
extension FuzzTarget {
    // Expat's buffers and an element's node are large compared with the shortest documents.
    static let xmlTargets = [FuzzTarget("xml", bytesPerByte: 1_024, samples: xmlSamples, xml)]

    private static func xmlSamples() -> [ByteSlice] {
        [
            "<?xml version='1.0'?><Error xmlns='a'><Code>A&amp;B</Code><Key><![CDATA[<]]></Key></Error>"
        ]
    }

    private static func xml(_ input: ByteSlice, _ run: FuzzRun) {
        func depth(of tree: XMLTree) -> Int { 1 + (tree.children.map(depth).max() ?? 0) }
        let measure = ByteSlice(input.array + [UInt8](repeating: 0, count: 64))
        guard let tree = run.decoding(of: measure, { try? XMLTree(parsing: input) }) else { return }
        run.expect(depth(of: tree) <= XMLTree.maxDepth, "a tree is deeper than the limit")
    }
}
