using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;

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
    /// allows stale reads. Elsewhere it applies to the rest of the calling async method, including the methods that it calls. Each collection
    /// that is read costs one round trip to its leader. Without a quorum, the read throws <see cref="CollectionOfflineException"/>.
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
        return RestartAsync(ReadScope.GetOrBegin(profile), cancellationToken);

        static async Task RestartAsync(ReadScope scope, CancellationToken token)
        {
            await scope.RestartAsync(token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
        }
    }
}
