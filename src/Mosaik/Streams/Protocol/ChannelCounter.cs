using System.Collections.Immutable;
using Mosaik.Discovery;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// Evaluates a stream condition, such as "at least two consumers have this tag", by counting the connected channels (subscriptions) whose
/// peers match all predicates. A channel change costs O(1), because the predicates run only once per channel and peer entry.
/// </summary>
/// <remarks>Not thread-safe: the owner of the channels must serialize the calls.</remarks>
internal sealed class ChannelCounter(int minCount, bool isInverted, ImmutableArray<Func<PeerEntry, bool>> predicates)
{
    private readonly Dictionary<long, bool?> _resultsByChannel = []; // keyed by Generation (the channel's id); null if a predicate threw
    private readonly Dictionary<string, int> _memberCounts = new(StringComparer.Ordinal); // only the names in Subscriptions
    private int _matchCount;
    private int _errorCount;

    /// <summary>The shared subscriptions that must each have the minimum count of members. If there are none, all channels count.</summary>
    public ImmutableArray<string> Subscriptions { get; init; } = [];

    /// <summary>
    /// Whether the minimum count is reached (if inverted: is not reached). False while a predicate throws for a connected channel.
    /// </summary>
    public bool IsMet => _errorCount == 0 && Count >= minCount != isInverted;

    /// <summary>The number of connected channels without which the condition cannot be met.</summary>
    public int RequiredCount => isInverted ? 0 : minCount;

    /// <summary>Whether fewer channels match than the minimum count.</summary>
    public bool LacksChannels => Count < minCount;

    /// <summary>The last exception that a user's predicate threw.</summary>
    public Exception? Error { get; private set; }

    /// <summary>Compares the matching channels with the minimum count, in a phrase that follows "has".</summary>
    public string Describe(string peers) =>
        $"{Count} {(predicates.IsEmpty ? "connected" : "matching")} {(Subscriptions.IsEmpty ? peers : "member")}{(Count == 1 ? "" : "s")}"
        + $"{(Subscriptions.IsEmpty ? "" : $" of the shared subscription {SmallestSubscription}")}, and the condition requires "
        + $"{(isInverted ? "fewer than" : "at least")} {minCount}";

    private int Count => Subscriptions.IsEmpty ? _matchCount : _memberCounts.GetValueOrDefault(SmallestSubscription);

    private string SmallestSubscription => Subscriptions.MinBy(name => _memberCounts.GetValueOrDefault(name))!; // the list is not empty

    public void OnConnected(ChannelInfo channel) => AdjustCount(channel, 1);

    public void OnDisconnected(ChannelInfo channel) => AdjustCount(channel, -1);

    /// <summary>Re-evaluates a channel after its peer entry changed.</summary>
    public void OnPeerUpdated(ChannelInfo channel)
    {
        if (channel.IsConnected)
            AdjustCount(channel, -1); // subtract the cached result
        _resultsByChannel.Remove(channel.Generation);
        if (channel.IsConnected)
            AdjustCount(channel, 1);
    }

    /// <summary>Discards the cached result of a removed channel, which must already be disconnected.</summary>
    public void OnRemoved(ChannelInfo channel) => _resultsByChannel.Remove(channel.Generation);

    private void AdjustCount(ChannelInfo channel, int delta)
    {
        if (predicates.IsEmpty)
        {
            AdjustMatches(channel, delta);
            Invariant.Holds(_matchCount >= 0);
            return;
        }

        if (!_resultsByChannel.TryGetValue(channel.Generation, out var matches))
            _resultsByChannel[channel.Generation] = matches = Evaluate(channel.CurrentPeer);
        if (matches is null)
            _errorCount += delta;
        else if (matches.Value)
            AdjustMatches(channel, delta);
        Invariant.Holds(_matchCount >= 0 && _errorCount >= 0 && _matchCount + _errorCount <= _resultsByChannel.Count);
    }

    private void AdjustMatches(ChannelInfo channel, int delta)
    {
        _matchCount += delta;
        if (channel.SharedSubscription is { } name && Subscriptions.Contains(name, StringComparer.Ordinal))
            _memberCounts[name] = _memberCounts.GetValueOrDefault(name) + delta;
    }

    /// <summary>Returns whether all predicates match, or null if one throws.</summary>
    private bool? Evaluate(PeerEntry peer)
    {
        try
        {
            foreach (var predicate in predicates)
                if (!predicate(peer))
                    return false;
            return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Error = error;
            return null;
        }
    }
}
