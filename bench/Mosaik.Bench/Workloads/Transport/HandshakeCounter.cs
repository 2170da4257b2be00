using Mosaik.Quic;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Paths;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>Tracks the peak number of concurrent incoming handshakes of an endpoint.</summary>
internal sealed class HandshakeCounter
{
    // Written only by the endpoint's driver, which never runs concurrently with itself.
    private int _active;
    private int _peak;

    public int Peak => Volatile.Read(ref _peak);

    public ConnectionTrace? Trace(bool isClient) => isClient ? null : new Handshake(this);

    private sealed class Handshake(HandshakeCounter counter) : ConnectionTrace
    {
        private bool _isFinished;

        public override void OnStarted(TimeSpan now, bool isClient, in PathAddress path) =>
            Volatile.Write(ref counter._peak, Math.Max(counter._peak, ++counter._active));

        // The first state change means that the handshake has succeeded or failed.
        public override void OnStateChanged(TimeSpan now, ConnectionState state, QuicCloseInfo? close)
        {
            if (_isFinished)
                return;
            _isFinished = true;
            counter._active--;
        }
    }
}
