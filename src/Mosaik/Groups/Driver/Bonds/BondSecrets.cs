using Mosaik.Networking.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Derives secrets from a link's TLS exporter, so that only the two ends of the link know them. The secrets bind group membership proofs to
/// the link and identify the bond (the connection between two members).
/// </summary>
internal static class BondSecrets
{
    private static ReadOnlySpan<byte> BondIdLabel => "mosaik.group.bond.id"u8;

    public static UniqueId Export(Link link, GroupId group) => Export(link, group.AsSpan());

    /// <summary>The id of a bond. Both ends derive the same value, and it is never sent.</summary>
    public static UniqueId DeriveBondId(Link link) => Export(link, BondIdLabel);

    private static UniqueId Export(Link link, ReadOnlySpan<byte> label)
    {
        Span<byte> output = stackalloc byte[UniqueId.Length];
        link.ExportKeyingMaterial(label, output);
        return UniqueId.FromRaw(output);
    }
}
