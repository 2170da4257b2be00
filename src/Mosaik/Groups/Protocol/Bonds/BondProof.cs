using System.Security.Cryptography;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Computes and verifies the proof that a node knows the group key (docs/protocol/groups.md#handshake). The proof includes the TLS exporter
/// value, so it cannot be replayed on another connection. It also includes the prover's id, so it cannot be reflected back to the prover.
/// </summary>
internal static class BondProof
{
    public static UniqueId Compute(GroupKey key, UniqueId exporter, PeerId prover) =>
        key.Secret.Derive(exporter).Derive(prover.AsSpan());

    /// <summary>Checks a proof in constant time.</summary>
    public static bool Verify(UniqueId proof, GroupKey key, UniqueId exporter, PeerId prover) =>
        CryptographicOperations.FixedTimeEquals(proof.AsSpan(), Compute(key, exporter, prover).AsSpan());
}
