import MartletEtcdFront
import MartletEtcdWire
import MartletModel
import Testing

/// Users of Kafka's port, by gRPC.
@Suite struct UsersTests {
    private func client() throws -> TestClient {
        let node = Node()
        node.found()
        return try TestClient(node)
    }

    private static func credential(
        _ mechanism: UInt32,
        iterations: UInt32 = 8_192
    ) -> UserCredential {
        let key = ByteSlice([UInt8](repeating: 7, count: mechanism == 1 ? 32 : 64))
        return UserCredential(
            mechanism: mechanism,
            iterations: iterations,
            salt: "salt",
            storedKey: key,
            serverKey: key
        )
    }

    private static func request(
        _ name: String,
        _ credentials: [UserCredential],
        isNew: Bool = true
    ) -> SetUserRequest {
        SetUserRequest(name: name, credentials: credentials, isNew: isNew)
    }

    @Test func usersComeAndGoAndTheirKeysAreNotTold() throws {
        let client = try client()
        for name in ["bob", "alice"] {
            let set = Self.request(name, [Self.credential(1), Self.credential(2)])
            #expect(try client.call(.setUser, set).status == .ok)
        }
        let list: ListUsersResponse = try client.call(.listUsers, ListUsersRequest())
        #expect(list.users.map(\.name) == ["alice", "bob"])
        #expect(
            list.users.first?.credentials == [
                UserCredential(mechanism: 1, iterations: 8_192),
                UserCredential(mechanism: 2, iterations: 8_192),
            ]
        )
        let deleted = try client.call(.deleteUser, DeleteUserRequest(name: "bob"))
        #expect(deleted.status == .ok)
        let missing = try client.call(.deleteUser, DeleteUserRequest(name: "bob"))
        #expect(missing.status == .notFound)
    }

    /// An old password must open nothing, by whatever mechanism.
    @Test func aNewPasswordTakesThePlaceOfAllThatWas() throws {
        let client = try client()
        let both = Self.request("alice", [Self.credential(1), Self.credential(2)])
        #expect(try client.call(.setUser, both).status == .ok)
        #expect(try client.call(.setUser, both).status == .alreadyExists)
        let one = Self.request("alice", [Self.credential(2)], isNew: false)
        #expect(try client.call(.setUser, one).status == .ok)
        let list: ListUsersResponse = try client.call(.listUsers, ListUsersRequest())
        #expect(list.users.first?.credentials.map(\.mechanism) == [2])
        let nobody = Self.request("eve", [Self.credential(1)], isNew: false)
        #expect(try client.call(.setUser, nobody).status == .notFound)
    }

    @Test func whatIsNoCredentialIsRefused() throws {
        let client = try client()
        let none: [[UserCredential]] = [
            [], [Self.credential(3)], [Self.credential(1, iterations: 1)],
            [UserCredential(mechanism: 1, iterations: 8_192, salt: "salt")],
        ]
        for credentials in none {
            let status = try client.call(.setUser, Self.request("alice", credentials)).status
            #expect(status == .invalidArgument)
        }
        let unnamed = Self.request("", [Self.credential(1)])
        #expect(try client.call(.setUser, unnamed).status == .invalidArgument)
    }
}
