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
    private ulong? _sequenceNumber;     // sequence number of the newest report
    private bool _isLost;

    /// <summary>The most recently reported address; null before the first report.</summary>
    public IPEndPoint? LatestAddress { get; private set; }

    public bool IsReportDue(IPEndPoint client) => !isClient && (_isLost || !client.Equals(LatestAddress));

    public void WriteFrame(IPEndPoint client, ref FrameWriter writer, ref SentFrameList frames)
    {
        var sequenceNumber = _sequenceNumber + 1 ?? 0;
        if (!IsReportDue(client) || !writer.TryWriteAddress(ExtensionFrames.ObservedAddress, sequenceNumber, client))
            return;
        (_sequenceNumber, LatestAddress, _isLost) = (sequenceNumber, client, false);
        frames.Add(new SentFrame(SentFrameKind.ObservedAddress, sequenceNumber));
    }

    /// <summary>Schedules a new report if the lost report was the newest.</summary>
    public void OnLost(ulong sequenceNumber) => _isLost |= sequenceNumber == _sequenceNumber;

    /// <summary>Handles OBSERVED_ADDRESS on a client. Returns false if the frame is outdated.</summary>
    public bool TryAccept(in Frame frame)
    {
        if (frame.SequenceNumber <= _sequenceNumber)
            return false;
        (_sequenceNumber, LatestAddress) = (frame.SequenceNumber, frame.Address);
        return true;
    }
}
