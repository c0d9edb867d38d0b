import MartletGroups
import MartletModel
import Testing

@Suite struct ReadAdmissionTests {
    @Test func aFullCacheAdmitsASampleOfFrequentMisses() throws {
        let cluster = try ValueCluster { $0.values.cacheBytes = 100 * ValueCluster.valueBytes }
        cluster.fill(keys: 200)
        let node = cluster.leader
        func countAdmitted(of numbers: Range<Int>) throws -> Int {
            let before = node.usage.cachedBytes
            for number in numbers {
                #expect(try node.value(of: ValueCluster.key(number)) == ValueCluster.value(number))
                cluster.settle()
            }
            return (node.usage.cachedBytes - before) / ValueCluster.valueBytes
        }
        #expect(try countAdmitted(of: 0..<16) == 16)
        #expect(try countAdmitted(of: 16..<48) == 4)
        cluster.pass(ticks: 2)
        #expect(try countAdmitted(of: 48..<64) == 16)
    }
}
