using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>Extends read-your-writes to the application's own sources of work.</content>
public sealed partial class NetworkCollections
{
    private const int MaxReadProfiles = 1024;

    private readonly ConcurrentDictionary<string, ReadProfile> _readProfiles = new(StringComparer.Ordinal);
    private readonly ReadProfile _sharedReadProfile = new(); // for the names beyond the limit

    /// <summary>
    /// Makes the following synchronous reads of tables and collections see every write that was acknowledged before this call, on any replica
    /// (read-your-writes). Call it when a message arrives from a source that Mosaik does not know, such as a gRPC stream or a broker.
    /// </summary>
    /// <remarks>
    /// In a request, job, function handler or hub method with read-your-writes, the call applies to the rest of that work, unless the work
    /// allows stale reads. Each collection that is read costs one round trip to its leader. Without a quorum, the read throws
    /// <see cref="CollectionOfflineException"/>. Outside such work, reads throw only in the rest of the calling async method and in the methods that it calls.
    /// </remarks>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <param name="kindOfWork">
    /// A name for similar work, which is the calling method by default. The call awaits the collections that such work has read recently, so
    /// that the reads do not block a thread.
    /// </param>
    /// <returns>A task that completes when the caller can read.</returns>
    public Task RestartReadScopeAsync(CancellationToken cancellationToken = default, [CallerMemberName] string kindOfWork = "")
    {
        ArgumentNullException.ThrowIfNull(kindOfWork);
        if (!_readProfiles.TryGetValue(kindOfWork, out var profile))
            profile = _readProfiles.Count < MaxReadProfiles ? _readProfiles.GetOrAdd(kindOfWork, static _ => new()) : _sharedReadProfile;
        return RestartOrThrowAsync(ReadScope.GetOrBegin(profile), cancellationToken);

        async Task RestartOrThrowAsync(ReadScope scope, CancellationToken token)
        {
            scope.ToleratesOutages = false;
            await RestartAsync(scope, token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
        }
    }

    /// <summary>
    /// Restarts a scope, and never throws. An implicit scope ends with the async method that began it, so this method also awaits the
    /// collections that the node reads outside any scope.
    /// </summary>
    internal Task RestartAsync(ReadScope scope, CancellationToken cancellationToken) =>
        AddUnscopedWaitsAsync(scope.RestartAsync(cancellationToken), scope, scope.IsImplicit, messageRound: null, cancellationToken);

    /// <summary>Extends the restart of a scope to the reads that the scope cannot make wait. Only a broadcast passes <paramref name="messageRound"/>.</summary>
    internal Task AddUnscopedWaitsAsync(Task restart, ReadScope scope, bool mayReadUnscoped, long? messageRound, CancellationToken cancellationToken)
    {
        var cannotBlock = _context.Scheduler != TaskScheduler.Default; // a simulation runs the node on the reader's thread
        if (!mayReadUnscoped && !cannotBlock)
            return restart;
        var barriers = Services.GetInstances<CollectionInstance>().Select(static instance => instance.ReadBarrier)
            .Where(barrier => cannotBlock || barrier.RestartUnscopedReads(isForMessage: messageRound is not null)).ToArray();
        var wait = messageRound is { } round ? ReadScope.WaitForMessageAsync(barriers, round, cancellationToken) : scope.WaitAsync(barriers, cancellationToken);
        return restart.IsCompleted ? wait : Task.WhenAll(restart, wait);
    }

    private void ThrowIfRequestsLackScopes(StoreId store) => OptionCheck.Require(
        !_context.Policy.LacksRequestScopes,
        "MosaikNet.AspNetCore",
        $"is not referenced by this web application, so a request that reads \"{store:N}\" could miss a write on another replica. Run "
        + "'dotnet add package MosaikNet.AspNetCore'. If no request reads a table or collection, call UseReadYourWritesInWorkers() on the Mosaik builder instead");
}
