using Mosaik.Quic;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Paths;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>Tracks the peak number of concurrent incoming handshakes of an endpoint.</summary>
internal sealed class HandshakeTally
{
    // Written only by the endpoint's driver, which never runs concurrently with itself.
    private int _held;
    private int _most;

    public int Most => Volatile.Read(ref _most);

    public ConnectionTrace? Trace(bool isClient) => isClient ? null : new Handshake(this);

    private sealed class Handshake(HandshakeTally tally) : ConnectionTrace
    {
        private bool _isOver;

        public override void Started(TimeSpan now, bool isClient, in PathAddress path) =>
            Volatile.Write(ref tally._most, Math.Max(tally._most, ++tally._held));

        // The first state change means that the handshake has succeeded or failed.
        public override void StateChanged(TimeSpan now, ConnectionState state, QuicCloseInfo? close)
        {
            if (_isOver)
                return;
            _isOver = true;
            tally._held--;
        }
    }
}
