using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Signatures;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Discovery.Driver;

/// <summary>Verifies many entries at once, outside of the loop, on all cores.</summary>
internal sealed class EntryVerification(
    SignatureVerifier verifier, SignatureBudget budget, TaskScheduler scheduler, TimeProvider timeProvider)
{
    /// <summary>Fewer are not worth a task of their own.</summary>
    private const int SmallestBatch = 8;

    private readonly long _epoch = timeProvider.GetTimestamp();

    public SignatureVerifier Verifier => verifier;

    /// <summary>Whether something that a neighbor has passed on may be verified now.</summary>
    public bool TryTake(PeerId neighbor) => budget.TryTake(neighbor, timeProvider.GetElapsedTime(_epoch));

    /// <summary>
    /// The verified ones, in the given order, and what is wrong with each of the others. Waits while verifications are scarce.
    /// </summary>
    public async ValueTask<(List<SignedPeerEntry> Verified, List<EntryFault> Faults)> SortOutAsync(
        IReadOnlyList<ParsedPeerEntry> candidates, CancellationToken cancellationToken)
    {
        if (candidates.Count == 0)
            return ([], []);
        var wait = budget.Reserve(candidates.Count, timeProvider.GetElapsedTime(_epoch));
        if (wait > TimeSpan.Zero)
            await new Signal(scheduler, timeProvider).WaitAsync(wait, cancellationToken).ConfigureAwait(false);
        var results = await VerifyEachAsync(candidates, cancellationToken).ConfigureAwait(false);
        return (
            [.. results.Select(static r => r.Entry).OfType<SignedPeerEntry>()],
            [.. results.Where(static r => r.Entry is null).Select(static r => r.Fault)]);
    }

    /// <summary>The same for who only counts the others.</summary>
    public async ValueTask<(List<SignedPeerEntry> Verified, int Failed)> VerifyAsync(
        IReadOnlyList<ParsedPeerEntry> candidates, CancellationToken cancellationToken)
    {
        var (verified, faults) = await SortOutAsync(candidates, cancellationToken).ConfigureAwait(false);
        return (verified, faults.Count);
    }

    /// <summary>
    /// One result for each candidate, without an entry for those that are not valid. The budget was asked before.
    /// </summary>
    public async ValueTask<(SignedPeerEntry? Entry, EntryFault Fault)[]> VerifyEachAsync(
        IReadOnlyList<ParsedPeerEntry> candidates, CancellationToken cancellationToken)
    {
        var results = new (SignedPeerEntry? Entry, EntryFault Fault)[candidates.Count];
        var workers = Math.Min(Environment.ProcessorCount, scheduler.MaximumConcurrencyLevel);
        var batch = Math.Max(SmallestBatch, (candidates.Count + workers - 1) / workers);
        var others = new List<Task>();
        for (var start = batch; start < candidates.Count; start += batch)
        {
            int from = start, to = Math.Min(start + batch, candidates.Count);
            others.Add(scheduler.Start(() =>
            {
                Verify(candidates, results, from, to, cancellationToken);
                return Task.CompletedTask;
            }));
        }
        try
        {
            Verify(candidates, results, 0, Math.Min(batch, candidates.Count), cancellationToken);
        }
        finally
        {
            // The frame the candidates lie in must not be given back before the last of them is done.
            foreach (var other in others)
                await other.ConfigureAwait(false);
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
            results[i].Fault = candidates[i].TryVerify(verifier, out results[i].Entry);
        }
    }
}
