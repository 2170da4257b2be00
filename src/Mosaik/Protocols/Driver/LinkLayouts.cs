using System.Security.Cryptography;
using System.Text;
using Mosaik.Networking.Driver;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Protocols.Driver;

/// <summary>
/// The message layouts (schemas) of one side of a link, which the two sides exchange before the first message
/// (docs/protocol/layouts.md#links).
/// </summary>
internal sealed class LinkLayouts
{
    private const int MaxFrameBytes = 128 * 1024, NameBytes = 16;

    private readonly Layout? _sent;
    private readonly Layout? _received;

    private LinkLayouts(string protocol, Layout? sent, Layout? received)
    {
        Alpn = $"/mosaik/layouts/1/{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(protocol)), 0, NameBytes)}";
        (_sent, _received) = (sent, received);
    }

    /// <summary>
    /// The ALPN name that enables the layout exchange. If a connection negotiates the protocol's own name instead, no layouts are
    /// exchanged.
    /// </summary>
    public string Alpn { get; }

    /// <summary>Creates the layouts of one side, or returns null if neither codec has a layout.</summary>
    public static LinkLayouts? Of(string protocol, Layout? sent, Layout? received) =>
        sent is null && received is null ? null : new LinkLayouts(protocol, sent, received);

    /// <summary>Sends these layouts and compares them with the peer's. Both sides reach the same result.</summary>
    /// <returns>
    /// Null if the layouts are compatible. Otherwise, a message that names the conflicting type and field, and suggests a fix.
    /// </returns>
    /// <exception cref="Networking.LinkException">The link was closed, or the peer's frame is malformed.</exception>
    public async ValueTask<string?> ExchangeAsync(Link link, Deadline deadline)
    {
        await link.SendRawAsync(Encode(), deadline).ConfigureAwait(false);
        var limit = link.Receiver.MaxPayload;
        link.Receiver.MaxPayload = MaxFrameBytes;
        var frame = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        link.Receiver.MaxPayload = limit;
        return FindConflict(frame.Span, link);
    }

    private static ReadOnlySpan<byte> BytesOf(Layout? layout) => layout is { Encoded.Length: <= LayoutCodec.MaxBytes } ? layout.Encoded.Span : [];

    private string? FindConflict(ReadOnlySpan<byte> frame, Link link)
    {
        var reader = new PostcardReader(frame);
        if (!reader.TryReadBytes(out var sent) || !reader.TryReadBytes(out var received))
            throw link.Receiver.AbortUndecodable(new("The layouts of the message types are malformed.", reader.Position));
        return FindConflict(Layout.Decode(sent), Layout.Decode(received));
    }

    private string? FindConflict(Layout? peerSends, Layout? peerReceives) =>
        peerSends is not null && !BytesOf(_received).IsEmpty && _received?.FindConflict(peerSends) is { } incoming ? incoming
        : _sent is not null && !BytesOf(_sent).IsEmpty && peerReceives?.FindConflict(_sent) is { } outgoing ? $"As seen by the peer: {outgoing}"
        : null;

    private byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteBytes(BytesOf(_sent));
        writer.WriteBytes(BytesOf(_received));
        return writer.Finish();
    }
}
