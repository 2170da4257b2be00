using Microsoft.Extensions.Time.Testing;
using Mosaik.Quic.Crypto;

namespace Mosaik.Relay.Tests;

/// <summary>A node with one relay client. Its clock is frozen by default, so that nothing times out on a busy machine.</summary>
internal sealed class Node : IAsyncDisposable
{
    public Node(byte seed, Uri relay, Func<RelayClientOptions, RelayClientOptions>? change = null)
    {
        Id = IdOf(seed);
        var options = new RelayClientOptions { Relay = relay, IdentitySeed = SeedOf(seed), TimeProvider = new FakeTimeProvider() };
        Client = new RelayClient(change?.Invoke(options) ?? options, Inbox);
    }

    public byte[] Id { get; }

    public string Name => Convert.ToHexStringLower(Id);

    public Inbox Inbox { get; } = new();

    public RelayClient Client { get; }

    public async Task<Node> ConnectedAsync()
    {
        await Inbox.UntilAsync<RelayClientState.Connected>(Client);
        return this;
    }

    public ValueTask DisposeAsync() => Client.DisposeAsync();

    /// <summary>Selects the system clock, which a node needs in order to reconnect.</summary>
    public static RelayClientOptions WithRealClock(RelayClientOptions options) => options with { TimeProvider = TimeProvider.System };

    /// <summary>Returns the id for a seed without creating a node.</summary>
    public static byte[] IdOf(byte seed)
    {
        var id = new byte[32];
        Ed25519Strict.GetPublicKey(SeedOf(seed), id);
        return id;
    }

    private static byte[] SeedOf(byte seed) => [.. Enumerable.Repeat(seed, 32)];
}
