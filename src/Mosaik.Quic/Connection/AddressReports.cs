using System.Net;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection;

/// <summary>
/// A server tells its client from where it sees it come, and again when that changes (docs/protocol/quic.md#address-discovery). Exists
/// only where both have agreed on it.
/// </summary>
internal sealed class AddressReports(bool isClient)
{
    private ulong? _number;     // of the newest report
    private bool _isLost;

    /// <summary>What the newest report says; null before the first.</summary>
    public IPEndPoint? Newest { get; private set; }

    /// <summary>Whether a report is due for a client at this address.</summary>
    public bool IsDue(IPEndPoint client) => !isClient && (_isLost || !client.Equals(Newest));

    /// <summary>Writes the report, if it is due and fits.</summary>
    public void WriteFrame(IPEndPoint client, ref FrameWriter writer, ref SentFrameList frames)
    {
        var number = _number + 1 ?? 0;
        if (!IsDue(client) || !writer.TryWriteAddress(ExtensionFrames.ObservedAddress, number, client))
            return;
        (_number, Newest, _isLost) = (number, client, false);
        frames.Add(new SentFrame(SentFrameKind.ObservedAddress, number));
    }

    /// <summary>The newest report is made again.</summary>
    public void OnLost(ulong number) => _isLost |= number == _number;

    /// <summary>OBSERVED_ADDRESS on a client; false if a newer one has overtaken it.</summary>
    public bool TryTake(in Frame frame)
    {
        if (frame.SequenceNumber <= _number)
            return false;
        (_number, Newest) = (frame.SequenceNumber, frame.Address);
        return true;
    }
}
