using System.Net;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// Sends or receives OBSERVED_ADDRESS frames, in which the server reports the client's source address, initially and whenever the address
/// changes (docs/protocol/quic.md#address-discovery). Created only if both sides negotiated the extension.
/// </summary>
internal sealed class AddressReports(bool isClient)
{
    private ulong? _number;     // sequence number of the newest report
    private bool _isLost;

    /// <summary>The most recently reported address; null before the first report.</summary>
    public IPEndPoint? Newest { get; private set; }

    public bool IsDue(IPEndPoint client) => !isClient && (_isLost || !client.Equals(Newest));

    public void WriteFrame(IPEndPoint client, ref FrameWriter writer, ref SentFrameList frames)
    {
        var number = _number + 1 ?? 0;
        if (!IsDue(client) || !writer.TryWriteAddress(ExtensionFrames.ObservedAddress, number, client))
            return;
        (_number, Newest, _isLost) = (number, client, false);
        frames.Add(new SentFrame(SentFrameKind.ObservedAddress, number));
    }

    /// <summary>Schedules a new report if the lost report was the newest.</summary>
    public void OnLost(ulong number) => _isLost |= number == _number;

    /// <summary>Handles OBSERVED_ADDRESS on a client. Returns false if the frame is outdated.</summary>
    public bool TryAccept(in Frame frame)
    {
        if (frame.SequenceNumber <= _number)
            return false;
        (_number, Newest) = (frame.SequenceNumber, frame.Address);
        return true;
    }
}
