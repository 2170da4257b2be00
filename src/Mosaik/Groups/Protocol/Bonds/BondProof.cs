using System.Security.Cryptography;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// The proof that one end of a connection holds the group's key (docs/protocol/groups.md#handshake): bound to the
/// connection by the TLS exporter and to the prover by its id, so that it can neither be replayed nor reflected.
/// </summary>
internal static class BondProof
{
    public static UniqueId Of(GroupKey key, UniqueId exporter, PeerId prover) =>
        key.Secret.Derive(exporter).Derive(prover.AsSpan());

    /// <summary>Checks a proof in constant time.</summary>
    public static bool Verify(UniqueId proof, GroupKey key, UniqueId exporter, PeerId prover) =>
        CryptographicOperations.FixedTimeEquals(proof.AsSpan(), Of(key, exporter, prover).AsSpan());
}
