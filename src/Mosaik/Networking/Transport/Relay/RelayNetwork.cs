using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Relay;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>The production <see cref="IRelayNetwork"/>, which connects to relays over WebSockets.</summary>
internal sealed class RelayNetwork(TransportOptions options) : IRelayNetwork
{
    private readonly ILogger _logger = (ILogger?)options.LoggerFactory?.CreateLogger("Mosaik.Relay") ?? NullLogger.Instance;

    public IRelayConnection Connect(string url, SecretKey identity, IRelayListener listener) => new Connection(
        new RelayClientOptions
        {
            Relay = new Uri(url),
            IdentitySeed = identity.Seed,
            AccessToken = options.Relay.Urls.Contains(url, StringComparer.Ordinal) ? options.RelayToken : null, // the token is sent only to configured relays
            TimeProvider = options.TimeProvider,
            Scheduler = options.Scheduler,
            Random = options.Random,
            Logger = _logger,
        },
        listener);

    public ValueTask<RelayPingResult> PingAsync(string url, CancellationToken cancellationToken) =>
        RelayProbe.PingAsync(new Uri(url), options.TimeProvider, cancellationToken: cancellationToken);

    private sealed class Connection : IRelayConnection, IRelayReceiver
    {
        private readonly IRelayListener _listener;
        private readonly RelayClient _client;

        public Connection(RelayClientOptions options, IRelayListener listener)
        {
            _listener = listener;
            _client = new RelayClient(options, this);
        }

        public bool IsConnected => _client.State is RelayClientState.Connected;

        public void OnNetworkChanged() => _client.OnNetworkChanged();

        public bool TrySend(ReadOnlySpan<byte> destination, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams) =>
            _client.TrySend(destination, ecn, segmentSize, datagrams);

        public void OnReceived(RelayClient client, ReadOnlySpan<byte> source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams) =>
            _listener.OnReceived(source, ecn, segmentSize, datagrams);

        public void OnStateChanged(RelayClient client, RelayClientState state) => _listener.OnStateChanged();

        public ValueTask DisposeAsync() => _client.DisposeAsync();
    }
}
