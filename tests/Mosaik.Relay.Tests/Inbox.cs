using System.Collections.Concurrent;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Relay.Tests;

/// <summary>Records the datagrams and state changes that a node receives from its relay clients.</summary>
internal sealed class Inbox : IRelayReceiver
{
    private readonly Mailbox<Datagrams> _received = new(100_000);
    private readonly ConcurrentQueue<(Func<RelayClientState, bool> Wanted, Completion<RelayClientState> Reached)> _waits = new();

    /// <summary>All states in order.</summary>
    public ConcurrentQueue<RelayClientState> States { get; } = new();

    /// <summary>Waits for the next batch of datagrams.</summary>
    public async Task<Datagrams> NextAsync() => await _received.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);

    /// <summary>Waits until the client, which must report to this inbox, reaches a matching state.</summary>
    public async Task<T> UntilAsync<T>(RelayClient client, Func<T, bool>? wanted = null)
        where T : RelayClientState
    {
        var reached = new Completion<RelayClientState>();
        _waits.Enqueue((s => s is T state && wanted?.Invoke(state) != false, reached));
        if (client.State is T now && wanted?.Invoke(now) != false)
            return now;
        return (T)await reached.WaitAsync().AsTask().WaitAsync(BusyMachine.Timeout);
    }

    public void OnReceived(RelayClient client, ReadOnlySpan<byte> source, Ecn ecn, int segmentSize, ReadOnlySpan<byte> datagrams) =>
        _received.TryPost(new Datagrams(Convert.ToHexStringLower(source), ecn, segmentSize, datagrams.ToArray()));

    public void OnStateChanged(RelayClient client, RelayClientState state)
    {
        States.Enqueue(state);
        foreach (var (wanted, reached) in _waits)
        {
            if (wanted(state))
                reached.TrySetResult(state);
        }
    }

    internal sealed record Datagrams(string Source, Ecn Ecn, int SegmentSize, byte[] Bytes);
}
