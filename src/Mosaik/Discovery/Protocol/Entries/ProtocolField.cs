using System.Buffers.Text;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Protocol.Entries;

/// <summary>Interprets the first field of a peer entry: a semantic version, which determines the layout of the other fields.</summary>
internal static class ProtocolField
{
    /// <summary>The maximum length of a future version that is recognized and reported.</summary>
    public const int MaxFutureLength = 64;

    /// <summary>Returns the layout of an entry. A future release is tried with the newest layout, which it may have kept.</summary>
    public static EntryLayout GetLayout(ReadOnlySpan<byte> protocol) => IsAtLeast(protocol, minor: 4) ? EntryLayout.V04 : EntryLayout.V03;

    /// <summary>Returns the version of the entry at the start of the bytes if it belongs to a future release, and otherwise null.</summary>
    public static string? FindFutureVersion(ReadOnlySpan<byte> entry)
    {
        var reader = new PostcardReader(entry);
        return reader.TryReadBytes(out var protocol) && protocol.Length <= MaxFutureLength && IsAtLeast(protocol, minor: 5) && SemanticVersion.IsValid(protocol)
            ? Encoding.ASCII.GetString(protocol)
            : null;
    }

    /// <summary>
    /// Returns the length of the first entry of a list without parsing that entry. Entries have no length prefix, but the next entry
    /// starts with a version and the network id.
    /// </summary>
    public static int FindEntryLength(ReadOnlySpan<byte> entries, NetworkId network)
    {
        for (var from = 0; entries[from..].IndexOf(network.AsSpan()) is >= 0 and var distance; from += distance + UniqueId.Length)
        {
            var networkStart = from + distance;
            for (var start = networkStart - 2; start > 0 && start >= networkStart - 1 - MaxFutureLength; start--)
            {
                if (entries[start] == networkStart - start - 1 && SemanticVersion.IsValid(entries[(start + 1)..networkStart]))
                    return start;
            }
        }
        return entries.Length;
    }

    private static bool IsAtLeast(ReadOnlySpan<byte> protocol, ulong minor) => protocol.StartsWith("0."u8)
        ? Utf8Parser.TryParse(protocol[2..], out ulong actualMinor, out _) && actualMinor >= minor
        : protocol is [>= (byte)'1' and <= (byte)'9', ..];
}
