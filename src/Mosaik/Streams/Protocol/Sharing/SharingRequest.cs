using System.Diagnostics.CodeAnalysis;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>What a member appends to the ids of its handshake (docs/protocol/streams.md#shared-subscriptions).</summary>
/// <param name="Name">The name of the shared subscription.</param>
/// <param name="Key">The key's property, an empty string for the message itself, or null without a key.</param>
/// <param name="Window">The maximum number of unacknowledged messages on the link.</param>
/// <param name="MaxMessageBytes">The size of the largest message that the member accepts.</param>
/// <param name="Criteria">The member's filter.</param>
internal sealed record SharingRequest(string Name, string? Key, int Window, int MaxMessageBytes, Criteria Criteria)
{
    public const int MaxNameBytes = 128;

    /// <summary>Which frames the member understands. Release 0.3 sends no version, which counts as 0, and ignores the byte.</summary>
    public byte Version { get; init; } = 1;

    public static bool IsValidName([NotNullWhen(true)] string? name) =>
        !string.IsNullOrWhiteSpace(name) && Encoding.UTF8.GetByteCount(name) <= MaxNameBytes && !name.Any(char.IsControl)
        && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(name)) == name; // a lone surrogate cannot be encoded

    /// <summary>
    /// Returns the id that a member sends in place of the network's id. A producer that cannot share ignores unknown bytes, and would send all
    /// messages to every member, but it refuses another network.
    /// </summary>
    public static NetworkId GetHandshakeId(NetworkId network)
    {
        Span<byte> inverted = stackalloc byte[UniqueId.Length];
        for (var i = 0; i < inverted.Length; i++)
            inverted[i] = (byte)~network.AsSpan()[i];
        return (NetworkId)UniqueId.FromRaw(inverted);
    }

    /// <summary>Returns null if the block is malformed or exceeds a limit.</summary>
    public static SharingRequest? Decode(ReadOnlySpan<byte> block)
    {
        var reader = new PostcardReader(block);
        var name = reader.ReadString(MaxNameBytes);
        var key = reader.ReadBool() ? reader.ReadString(Criteria.MaxMemberBytes) : null;
        var window = (int)reader.ReadUInt32(int.MaxValue);
        var maxMessageBytes = (int)reader.ReadUInt32(int.MaxValue);
        return reader.Require(IsValidName(name) && window > 0 && maxMessageBytes > 0) && CriteriaCodec.TryDecode(reader.Unread, out var criteria)
            ? new SharingRequest(name, key, window, maxMessageBytes, criteria) { Version = reader.Unread.Length > criteria.Encoded.Length ? block[^1] : (byte)0 }
            : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter(stackalloc byte[512]);
        writer.WriteString(Name);
        writer.WriteOption(Key is not null);
        if (Key is not null)
            writer.WriteString(Key);
        writer.WriteCount(Window);
        writer.WriteCount(MaxMessageBytes);
        writer.WriteRaw(Criteria.Encoded.Span);
        if (Version > 0)
            writer.WriteRaw([Version]);
        return writer.ToArrayAndDispose();
    }
}
