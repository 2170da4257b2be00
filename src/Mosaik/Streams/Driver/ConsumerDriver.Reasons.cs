using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <content>Explains why reads and conditions wait.</content>
internal sealed partial class ConsumerDriver<T>
{
    private readonly WaitLog _waits;
    private IDisposable? _readWatch;
    private volatile string? _lastDecodingProblem;
    private volatile bool _hasWaitedLong; // for a producer

    private const int MaxDescribedProducers = 3;

    // Why a producer is not connected, as a phrase that follows its name. The consumer's loop owns the first table, and subscriptions the second.
    private readonly ConcurrentDictionary<PeerId, string> _rejectedProducers = [];
    private readonly ConcurrentDictionary<PeerId, (string Text, bool IsNotAllowed, string? TypeConflict)> _failedProducers = [];

    /// <summary>Why a read would wait now, or null if it would not.</summary>
    public string? WaitReason
    {
        get
        {
            if (_isClosed || Queue.Count > 0)
                return null;
            if (Channels.ConnectedCount == 0)
                return When.Subscribed().WaitReason;
            if (_lastDecodingProblem is { } problem)
                return $"Stream {Name} has no further message that this consumer can decode. The last decoding failure: {problem.TrimEnd('.')}.";
            return $"The connected producers of stream {Name} have sent no further message{(Matcher is null ? "" : " that matches the criteria")}.";
        }
    }

    public Finding? Diagnose()
    {
        if (_failedProducers.OrderBy(static failure => failure.Key).FirstOrDefault(static failure => failure.Value.TypeConflict is not null)
            is (var producer, { TypeConflict: { } conflict }))
            return StreamHealth.CreateTypeMismatch(StreamId, producer, conflict);
        return _hasWaitedLong && (!_rejectedProducers.IsEmpty || _failedProducers.Any(static failure => failure.Value.IsNotAllowed))
            && When.Subscribed().WaitReason is { } reason ? StreamHealth.CreateRejected(StreamId, reason) : null;
    }

    /// <summary>Records why a subscription has failed. Null means that the subscription has connected or stopped.</summary>
    public void SetFailure(PeerId producer, string? problem, bool isNotAllowed = false, string? typeConflict = null)
    {
        if (problem is not null)
        {
            _failedProducers[producer] = (problem, isNotAllowed, typeConflict);
            return;
        }

        _failedProducers.TryRemove(producer, out _);
        Options.Member?.SetRefusal(producer, problem: null);
    }

    /// <summary>
    /// Watches the time without a producer instead of each read, which would be too costly. A consumer that starts before its producer is
    /// normal, and so is a broadcast on a single node. Calls must not overlap.
    /// </summary>
    private void WatchReads(bool isWaiting)
    {
        if (isWaiting && Options.ReceiveHooks is null)
        {
            _readWatch ??= _waits.Watch(() =>
            {
                _hasWaitedLong = true;
                _waits.Report(_failedProducers.IsEmpty ? LogLevel.Information : LogLevel.Warning, () => WaitReason);
            });
            return;
        }

        _readWatch?.Dispose();
        _readWatch = null;
        _hasWaitedLong = false;
    }

    private IEnumerable<(PeerId Id, string Text)> FindOtherFormats() => Options.Mismatch is not { } mismatch
        ? []
        : Context.Discovery.Catalog.PeersOf(mismatch.Id).Where(peer => !peer.Entry.HasStream(GetRequestedStreamId(peer.Entry)))
            .Select(peer => (peer.Id, $"uses the format {mismatch.ProducerFormat}, and this consumer uses {mismatch.ConsumerFormat}"));

    private IEnumerable<string> DescribeMissingProducers()
    {
        var connecting = Channels.Snapshot.Where(static channel => !channel.IsConnected);
        var problems = _rejectedProducers.Select(static pair => (Id: pair.Key, Text: pair.Value))
            .Concat(_failedProducers.Select(static pair => (Id: pair.Key, pair.Value.Text)))
            .Concat(FindOtherFormats())
            .Concat(connecting.Select(static channel => (Id: channel.ProducerId, Text: "has not answered yet")))
            .DistinctBy(static problem => problem.Id).OrderBy(static problem => problem.Id).ToList();
        foreach (var (id, text) in problems.Take(MaxDescribedProducers))
            yield return $"Producer {id:N} {text}.";
        if (problems.Count > MaxDescribedProducers)
            yield return $"{problems.Count - MaxDescribedProducers} more producers are not connected.";
        if (problems.Count == 0 && !Context.Discovery.Catalog.PeersOf(StreamId).Concat(Context.Discovery.Catalog.PeersOf(AdoptableId ?? StreamId)).Any())
            yield return "No known peer produces the stream.";
        if (Options is { IncludeOwnNode: false, ReceiveHooks: null } && Context.Discovery.Driver.Local.Entry.HasStream(StreamId))
            yield return "To receive from the producer on this node, set IncludeOwnNode.";
        if (Options.MaxProducers is { } limit)
            yield return $"MaxProducers is {limit}.";
        foreach (var cause in Context.Discovery.Driver.GetLikelyCauses())
            yield return cause;
    }
}
