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
    private const int MaxFrameBytes = 128 * 1024, NameHashBytes = 16;

    private readonly Layout? _sendLayout;
    private readonly Layout? _receiveLayout;

    private LinkLayouts(string protocol, Layout? sendLayout, Layout? receiveLayout)
    {
        Alpn = $"/mosaik/layouts/1/{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(protocol)), 0, NameHashBytes)}";
        (_sendLayout, _receiveLayout) = (sendLayout, receiveLayout);
    }

    /// <summary>
    /// The ALPN name that enables the layout exchange. If a connection negotiates the protocol's own name instead, no layouts are
    /// exchanged.
    /// </summary>
    public string Alpn { get; }

    /// <summary>Creates the layouts of one side, or returns null if neither codec has a layout.</summary>
    public static LinkLayouts? Create(string protocol, Layout? sendLayout, Layout? receiveLayout) =>
        sendLayout is null && receiveLayout is null ? null : new LinkLayouts(protocol, sendLayout, receiveLayout);

    /// <summary>Sends these layouts and compares them with the peer's. Both sides reach the same result.</summary>
    /// <returns>
    /// Null if the layouts are compatible. Otherwise, a message that names the conflicting type and field, and suggests a fix.
    /// </returns>
    /// <exception cref="Networking.LinkException">The link was closed, or the peer's frame is malformed.</exception>
    public async ValueTask<string?> ExchangeAsync(Link link, Deadline deadline)
    {
        await link.SendRawAsync(Encode(), deadline).ConfigureAwait(false);
        var originalMaxPayload = link.Receiver.MaxPayload;
        link.Receiver.MaxPayload = MaxFrameBytes;
        var frame = await link.ReceiveAsync(deadline).ConfigureAwait(false);
        link.Receiver.MaxPayload = originalMaxPayload;
        return FindConflict(frame.Span, link);
    }

    // A missing or oversized layout is sent as zero bytes, and neither side checks that direction.
    private static ReadOnlySpan<byte> GetEncodedBytes(Layout? layout) =>
        layout is { Encoded.Length: <= LayoutCodec.MaxBytes } ? layout.Encoded.Span : [];

    private string? FindConflict(ReadOnlySpan<byte> frame, Link link)
    {
        var reader = new PostcardReader(frame);
        if (!reader.TryReadBytes(out var sendLayout) || !reader.TryReadBytes(out var receiveLayout))
            throw link.Receiver.AbortUndecodable(new("The layouts of the message types are malformed.", reader.Position));
        var peerSendLayout = Layout.Decode(sendLayout);
        var peerReceiveLayout = Layout.Decode(receiveLayout);
        if (peerSendLayout is not null && WasSent(_receiveLayout) && _receiveLayout?.FindConflict(peerSendLayout) is { } incomingConflict)
            return incomingConflict;
        if (_sendLayout is not null && WasSent(_sendLayout) && peerReceiveLayout?.FindConflict(_sendLayout) is { } outgoingConflict)
            return $"As seen by the peer: {outgoingConflict}";
        return null;

        static bool WasSent(Layout? layout) => !GetEncodedBytes(layout).IsEmpty;
    }

    private byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteBytes(GetEncodedBytes(_sendLayout));
        writer.WriteBytes(GetEncodedBytes(_receiveLayout));
        return writer.ToArrayAndDispose();
    }
}
