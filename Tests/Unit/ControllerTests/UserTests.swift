import MartletController
import MartletCryptography
import MartletModel
import Testing

@Suite struct UserTests {
    private static func credential(
        _ mechanism: SCRAMMechanism,
        _ password: ByteSlice = "pencil",
        iterations: Int = 4_096
    ) -> SCRAMCredential {
        SCRAMCredential(
            mechanism: mechanism,
            iterations: iterations,
            salt: "salt",
            // What a password becomes is shown elsewhere; here it only has to differ.
            saltedPassword: password
        )
    }

    private static func change(
        _ name: String,
        _ credentials: [SCRAMCredential] = [credential(.sha256)],
        removed: [SCRAMMechanism] = [],
        when condition: UserChange.Condition = .none,
        seed: ByteSlice = "seed"
    ) -> ClusterRecord {
        .userChanged(
            UserChange(
                name: name,
                credentials: credentials,
                removed: removed,
                condition: condition,
                seed: seed
            )
        )
    }

    @Test func aUserHasOneCredentialAMechanism() {
        var controller = Controller()
        _ = controller.apply(Self.change("bob", [Self.credential(.sha512)]))
        _ = controller.apply(Self.change("alice"))
        _ = controller.apply(Self.change("alice", [Self.credential(.sha512)]))
        let newer = Self.credential(.sha256, "newer")
        let delta = controller.apply(Self.change("alice", [newer]))
        let alice = UserRecord(name: "alice", credentials: [newer, Self.credential(.sha512)])
        #expect(delta == .user(alice))
        #expect(controller.image.users["alice"] == alice)
        #expect(controller.image.users.users.map(\.name) == ["alice", "bob"])
    }

    @Test func aUserWithoutCredentialsIsNone() {
        var controller = Controller()
        _ = controller.apply(Self.change("alice"))
        #expect(
            controller.apply(Self.change("alice", [], removed: [.sha512]))
                == .refused(.credentialNotFound("alice"))
        )
        let delta = controller.apply(Self.change("alice", [], removed: [.sha256]))
        #expect(delta == .userDropped("alice"))
        #expect(controller.apply(.userDropped("alice")) == .refused(.userNotFound("alice")))
        #expect(
            controller.apply(Self.change("alice", [])) == .refused(.userNotFound("alice"))
        )
    }

    @Test func aConditionThatDoesNotHoldChangesNothing() {
        var controller = Controller()
        #expect(
            controller.apply(Self.change("alice", when: .userExists))
                == .refused(.userNotFound("alice"))
        )
        _ = controller.apply(Self.change("alice", when: .userIsNew))
        let image = controller.image
        let other = Self.credential(.sha256, "other")
        #expect(
            controller.apply(Self.change("alice", [other], when: .userIsNew))
                == .refused(.userExists("alice"))
        )
        #expect(controller.image == image)
    }

    @Test func whatCannotBeAUserIsRefused() {
        var controller = Controller()
        for name in ["", "a\nb", String(repeating: "x", count: 256)] {
            #expect(controller.apply(Self.change(name)) == .refused(.userNameMalformed(name)))
        }
        let cheap = Self.credential(.sha256, iterations: 100)
        #expect(
            controller.apply(Self.change("alice", [cheap]))
                == .refused(.credentialMalformed("alice"))
        )
    }

    @Test func whoDoesNotExistLooksLikeWhoDoes() {
        var controller = Controller()
        _ = controller.apply(Self.change("alice", [Self.credential(.sha256, iterations: 5_000)]))
        let users = controller.image.users
        let stranger = users.credential(of: "eve", .sha256)
        #expect(stranger.iterations == 5_000)
        #expect(stranger.salt.count == users.credential(of: "alice", .sha256).salt.count)
        #expect(stranger == users.credential(of: "eve", .sha256))
        #expect(users.credential(of: "eve").mechanism == .sha256)
        // Who exists, but not for that mechanism, is a stranger to it.
        #expect(users.credential(of: "alice", .sha512).isSound)
    }

    /// Else a stranger's salt would change with every change of a user, and a user's would not.
    @Test func theFirstSeedStays() {
        var controller = Controller()
        _ = controller.apply(Self.change("alice", seed: "one"))
        let salt = controller.image.users.credential(of: "eve", .sha256).salt
        _ = controller.apply(Self.change("bob", seed: "two"))
        #expect(controller.image.users.credential(of: "eve", .sha256).salt == salt)
        _ = controller.apply(.userDropped("alice"))
        _ = controller.apply(.userDropped("bob"))
        #expect(controller.image.users.seed == "one")
    }
}
