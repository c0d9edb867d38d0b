import MartletCryptography
import MartletModel
import Testing

/// Values computed by the first release, which had its own SHA-2, HMAC and PBKDF2.
@Suite struct ReleasedCredentialTests {
    /// Longer than a block of either hash, so that HMAC hashes it first.
    private static let long = String(repeating: "pässwörd", count: 20)

    private static let stored: [(SCRAMMechanism, String, String, String)] = [
        (
            .sha256, "pencil", "nQpbZ77WudtqufPwikHXGRt6g2QJ4zns8bZLw273DRM=",
            "jn2amWP1q1h+jgjy0YTO14S6/F02SV7taipOeB7ef20="
        ),
        (
            .sha256, "", "mmkwNZ9eys8fShBg9Gi0cHaAWDhEYEQs4PGPNGcYlXQ=",
            "qj1hXa9eECTbbMf9gtR7DG8VdCLM+e8doWyKh7MSojY="
        ),
        (
            .sha256, long, "k4HeOEq5Xn5DefxPyW4SuAlFNevBHrIkZ9oUETNbiss=",
            "AX77rlxFTebQ0kAYKHP7g5+HyHxNDQQyM87GBu3Goi0="
        ),
        (
            .sha512, "pencil",
            "50q+37QH8XpaNkNxjgBGkxqXkoXVH2Lh3lHJ07g7AOGVlU4FcOi+wjKQc80Fl2VeSw/SniKUPcJigYjLk6Y/2w==",
            "fgiGfVDf7076b3mVdGf4ced4bUxY4L8AjpHsD8KRzbGOujkLSpj40lrcb9IvGqJ4Uv3dBiyDgUgoQnoVamua2Q=="
        ),
        (
            .sha512, long,
            "gkqGSxdeJ+l0s9m5ygSp2mP72B2aj4w8jWVS/EMjj5Q67IuKKep7UPniQY2Sy9X6mJH21mAhW/kgB8+iJaqQBQ==",
            "kwKqugxEgc1oON/gdGrVt+uzEuJixjO3HOLKdAYEJq6FarmZQ9gl7k+Ea/sxcT4itXEuo4F/Bwu3nIzMtdHrcQ=="
        ),
    ]

    @Test(arguments: stored)
    func aPasswordDerivesTheStoredKeys(
        mechanism: SCRAMMechanism,
        password: String,
        storedKey: String,
        serverKey: String
    ) {
        let credential = SCRAMCredential(
            mechanism: mechanism,
            iterations: 4_096,
            salt: "0123456789abcdef",
            password: ByteSlice(password)
        )
        #expect(Base64.encode(credential.storedKey).text == storedKey)
        #expect(Base64.encode(credential.serverKey).text == serverKey)
    }

    /// A decoy that differed between versions would reveal unknown users during a rolling upgrade.
    @Test func decoysAreUnchanged() {
        let decoy = SCRAMCredential.decoy(for: "eve", .sha256, like: nil, seed: "seed")
        #expect(Base64.encode(decoy.salt) == "wNWWIY2gfUDCigUs+GNMHw==")
        #expect(Base64.encode(decoy.storedKey) == "L5Bkgm+NRt9RVBUWJvaSA6izvrKKnvgH/OsQOLwZMdQ=")
        #expect(SCRAMCredential.decoyNumber(of: "eve", seed: "seed") == 2_885_037_206_934_135_933)
    }
}
