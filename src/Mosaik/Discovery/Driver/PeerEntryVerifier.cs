using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>Verifies batches of peer entries in parallel, outside the discovery loop.</summary>
internal sealed class PeerEntryVerifier(
    SignatureVerifier verifier, SignatureBudget budget, TaskScheduler scheduler, TimeProvider timeProvider)
{
    /// <summary>The minimum number of entries per worker task. Smaller batches are not worth the scheduling overhead.</summary>
    private const int MinBatchSize = 8;

    private readonly long _startTimestamp = timeProvider.GetTimestamp();

    public SignatureVerifier Verifier => verifier;

    /// <summary>
    /// Checks the rate limit for one signature verification on behalf of a gossip neighbor. Returns false if the limit is exceeded.
    /// </summary>
    public bool TryAcquireBudget(PeerId neighbor) => budget.TryAcquire(neighbor, timeProvider.GetElapsedTime(_startTimestamp));

    /// <summary>
    /// Waits until the rate limit permits, then verifies the entries. Returns the valid entries in input order, and one fault for each
    /// invalid entry.
    /// </summary>
    public async ValueTask<(List<SignedPeerEntry> Verified, List<EntryFault> Faults)> VerifyWithFaultsAsync(
        IReadOnlyList<ParsedPeerEntry> candidates, CancellationToken cancellationToken)
    {
        if (candidates.Count == 0)
            return ([], []);
        var delay = budget.Reserve(candidates.Count, timeProvider.GetElapsedTime(_startTimestamp));
        if (delay > TimeSpan.Zero)
            await new Signal(scheduler, timeProvider).WaitAsync(delay, cancellationToken).ConfigureAwait(false);
        var results = await VerifyEachAsync(candidates, cancellationToken).ConfigureAwait(false);
        return (
            [.. results.Select(static r => r.Entry).OfType<SignedPeerEntry>()],
            [.. results.Where(static r => r.Entry is null).Select(static r => r.Fault)]);
    }

    /// <summary>
    /// Returns one result per candidate, with a null entry for each invalid candidate. The caller must have applied the rate limit.
    /// </summary>
    public async ValueTask<(SignedPeerEntry? Entry, EntryFault Fault)[]> VerifyEachAsync(
        IReadOnlyList<ParsedPeerEntry> candidates, CancellationToken cancellationToken)
    {
        var results = new (SignedPeerEntry? Entry, EntryFault Fault)[candidates.Count];
        var workerCount = Math.Min(Environment.ProcessorCount, scheduler.MaximumConcurrencyLevel);
        var batchSize = Math.Max(MinBatchSize, (candidates.Count + workerCount - 1) / workerCount);
        var tasks = new List<Task>();
        for (var start = batchSize; start < candidates.Count; start += batchSize) // the first batch runs on this thread, below
        {
            int from = start, to = Math.Min(start + batchSize, candidates.Count);
            tasks.Add(scheduler.Start(() =>
            {
                Verify(candidates, results, from, to, cancellationToken);
                return Task.CompletedTask;
            }));
        }
        try
        {
            Verify(candidates, results, 0, Math.Min(batchSize, candidates.Count), cancellationToken);
        }
        finally
        {
            // The candidates point into the caller's frame buffer, so all workers must finish before this method returns.
            foreach (var task in tasks)
                await task.ConfigureAwait(false);
        }
        return results;
    }

    private void Verify(
        IReadOnlyList<ParsedPeerEntry> candidates,
        (SignedPeerEntry? Entry, EntryFault Fault)[] results,
        int from,
        int to,
        CancellationToken cancellationToken)
    {
        for (var i = from; i < to; i++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            results[i].Fault = candidates[i].Verify(verifier, out results[i].Entry);
        }
    }
}
