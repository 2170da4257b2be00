using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Driver.Bonds;

// Carries the probes of a LagMeter. The reader receives a response immediately, but the response counts only when the group's loop has
// processed the Raft messages before it, so that a slow state machine or disk adds to the lag.
internal sealed partial class BondConnection
{
    private long _lagProbeCount, _dequeuedMessageCount; // written by the group's loop
    private long _lagResponseCount, _receivedMessageCount, _messageCountAtLagResponse; // written by the reader

    public bool IsLagProbeAnswered =>
        Volatile.Read(ref _lagResponseCount) >= _lagProbeCount && _dequeuedMessageCount >= Volatile.Read(ref _messageCountAtLagResponse);

    public void SendLagProbe()
    {
        _lagProbeCount++;
        Send(BondMessage.LagProbeFrame, FrameKind.Message);
    }

    private void HandleLagMessage(ReadOnlySpan<byte> pong)
    {
        if (!SupportsExtensions)
            return;
        if (pong.SequenceEqual(BondMessage.LagProbe))
            Send(BondMessage.LagResponseFrame, FrameKind.Message);
        if (!pong.SequenceEqual(BondMessage.LagResponse))
            return;
        Volatile.Write(ref _messageCountAtLagResponse, _receivedMessageCount);
        Volatile.Write(ref _lagResponseCount, _lagResponseCount + 1);
        _context.Loop.Wake();
    }
}
