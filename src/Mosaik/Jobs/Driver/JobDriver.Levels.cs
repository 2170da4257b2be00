using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups;
using Mosaik.Jobs.Protocol;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// A feature level is a version of the work queue's command format. The leader activates levels 2 and 3 by itself, but a queue remains at
// level 1 while a node with 0.3 leads, or while the activation is postponed. A call that needs level 2 (JobLimits.ControlLevel) then requests it.
//
// _session batches this node's calls into Raft commands. Calls that need level 2 are kept out of it until the activation ends, so that a
// failed activation does not fail other calls.
internal sealed partial class JobDriver
{
    private static readonly TimeSpan LevelRequestInterval = TimeSpan.FromSeconds(5);

    // All requests of this process and the renewal of its lease wait meanwhile.
    private static readonly TimeSpan LevelFourTimeout = TimeSpan.FromSeconds(2);

    private readonly List<(ulong ReceiptToken, Signal Repaired)> _repairWaiters = []; // one for each running call of WaitForRepairAsync
    private PendingLevelActivation? _activation;
    private TimeSpan _nextLevelRequestAt, _nextLevelFourRequestAt;

    /// <summary>Whether the group accepts commands of level 2. The replica reaches that level with the first such command.</summary>
    public bool IsLevelTwoActive => Group.When.Status.Current.Core.ActiveLevel >= JobLimits.ControlLevel;

    /// <summary>Whether the group accepts commands of level 4, which keep the jobs that have no subscriber.</summary>
    public bool KeepsUnsubscribedJobs => Group.When.Status.Current.Core.ActiveLevel >= JobLimits.UnsubscribedLevel;

    /// <summary>Activates feature level 2, and waits until the local replica has every change that completed before this call.</summary>
    public async ValueTask ActivateFeatureLevelAndCatchUpAsync(CancellationToken cancellationToken) =>
        await ExecuteControlAsync(JobControl.Barrier, cancellationToken).ConfigureAwait(false); // a barrier is a no-op of level 2

    /// <summary>Activates the feature level at which the queue accepts cancellations from an outbox.</summary>
    public ValueTask ActivateCancellationsAsync(CancellationToken cancellationToken) =>
        Group.ActivateFeatureLevelAsync(JobLimits.CancellationLevel, cancellationToken);

    /// <summary>Waits until the queue has stored the jobs of an outbox's receipt that it has dropped. Returns false if it has no room for them.</summary>
    public async ValueTask<bool> WaitForRepairAsync(ulong receiptToken, CancellationToken cancellationToken)
    {
        if (!AwaitsRepair())
            return true;
        await Group.ActivateFeatureLevelAsync(JobLimits.UnsubscribedLevel, cancellationToken).ConfigureAwait(false);

        // Concurrent repairs would enqueue a job twice, so the leader comes first, and each forwarder waits for a different time.
        var adoptionDelay = JobSessionCore.RepairDelay * (3 + (2 * Context.Random.NextDouble()));
        var repaired = new Signal(Context.Scheduler, Context.TimeProvider);
        lock (SyncRoot)
            _repairWaiters.Add((receiptToken, repaired));
        try
        {
            if (AwaitsRepair())
                await repaired.WaitAsync(adoptionDelay, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (SyncRoot)
                _repairWaiters.Remove((receiptToken, repaired));
        }

        lock (SyncRoot)
            _session.AdoptDroppedJobs(receiptToken);
        await ActivateFeatureLevelAndCatchUpAsync(cancellationToken).ConfigureAwait(false); // a repair follows each command
        return !AwaitsRepair();

        bool AwaitsRepair()
        {
            lock (SyncRoot)
                return _session.AwaitsRepair(receiptToken);
        }
    }

    /// <summary>Wakes the forwarders whose receipts await no repair any more. Runs under the lock, whenever the replica has changed.</summary>
    private void NotifyRepairWaiters()
    {
        foreach (var (receiptToken, repaired) in _repairWaiters)
        {
            if (!_session.AwaitsRepair(receiptToken))
                repaired.Set();
        }
    }

    /// <summary>Activates level 4 for an unsent command. The command waits, so that the jobs of this process keep their order.</summary>
    private async ValueTask<JobCommand> KeepOrRefuseUnsubscribedJobsAsync(JobCommand command)
    {
        await TryActivateLevelFourAsync().ConfigureAwait(false);
        lock (SyncRoot)
        {
            _session.KeepsUnsubscribedJobs = KeepsUnsubscribedJobs;
            command = _session.KeepOrRefuseUnsubscribedJobs(command, QuorumUnixTimeMs);
        }

        Wake();
        return command;
    }

    /// <summary>Enqueues dropped jobs again. They stay remembered for a later attempt if level 4 cannot be activated.</summary>
    private async ValueTask RepairDroppedJobsAsync()
    {
        // The loop stops without progress, because a consumer group's quota can reject a repair too.
        for (var remainingCount = int.MaxValue; ;)
        {
            JobCommand? repair;
            lock (SyncRoot)
                (repair, remainingCount) = (_session.DroppedJobCount < remainingCount ? _session.TakeRepair(Context.Now) : null, _session.DroppedJobCount);
            if (repair is null)
                return;
            await TryActivateLevelFourAsync().ConfigureAwait(false);
            if (KeepsUnsubscribedJobs)
                await Group.ExecuteAsync(repair, RetryUntilAppliedOptions with { Rebuild = null }).ConfigureAwait(false);
        }
    }

    private async ValueTask TryActivateLevelFourAsync()
    {
        using var deadline = new Deadline(Context.TimeProvider, LevelFourTimeout, "Activating a feature level");
        try
        {
            if (Context.Now >= _nextLevelFourRequestAt)
                await Group.ActivateFeatureLevelAsync(JobLimits.UnsubscribedLevel, deadline.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is GroupOfflineException or OperationCanceledException)
        {
            _nextLevelFourRequestAt = Context.Now + LevelRequestInterval; // the refused calls report the failure
        }
    }

    /// <summary>Defers a call that must wait for the activation of level 2, and returns whether it did. Runs under the lock.</summary>
    private bool TryDeferUntilFeatureLevel(Call call)
    {
        if (_activation is null)
        {
            if (!call.RequiresLevelTwo || IsLevelTwoActive)
                return false;
            var activation = _activation = new PendingLevelActivation([], new(StringComparer.Ordinal));
            _ = Context.Scheduler.Start(() => SubmitDeferredAsync(activation)); // the task reports its errors through the calls
        }

        // A job that does not need the level must still not overtake a deferred job with the same id or ordering key.
        string?[] idAndKey = call.IsJob
            ? [JobBody.ToStringOrNull(new JobBody(call.Job.Body).Id), JobBody.ToStringOrNull(new JobBody(call.Job.Body).Key)]
            : [];
        if (!call.RequiresLevelTwo && !_activation.DeferredIdsAndKeys.Overlaps(idAndKey.OfType<string>()))
            return false;
        _activation.DeferredIdsAndKeys.UnionWith(idAndKey.OfType<string>());
        _activation.DeferredCalls.Add(call);
        return true;
    }

    [SuppressMessage("Design", "CA1031", Justification = "the deferred calls rethrow the exception")]
    private async Task SubmitDeferredAsync(PendingLevelActivation activation)
    {
        Exception? activationError = null;
        try
        {
            await Group.ActivateFeatureLevelAsync(JobLimits.ControlLevel).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            activationError = error;
        }

        lock (SyncRoot)
        {
            _activation = null;
            foreach (var call in activation.DeferredCalls)
            {
                if (IsClosed)
                    call.Done.TrySetException(CreateClosedException());
                else if (call.RequiresLevelTwo && activationError is not null)
                    call.Done.TrySetException(activationError);
                else
                    _session.Submit(call, Context.Now);
            }
        }

        Wake();
    }

    /// <summary>
    /// Requests level 2 if a local worker needs it to send its subscription, such as the job types that it handles. The workers keep
    /// running in the meantime. Runs under the lock.
    /// </summary>
    private void RequestFeatureLevelForWorkers()
    {
        if (!_session.IsAwaitingLevelTwo || Context.Now < _nextLevelRequestAt || !Group.IsOnline)
            return;
        var isFirstAttempt = _nextLevelRequestAt == default;
        _nextLevelRequestAt = Context.Now + LevelRequestInterval;
        Context.Scheduler.Post(async () =>
        {
            try
            {
                await ActivateFeatureLevelAndCatchUpAsync(CancellationToken.None).ConfigureAwait(false);
            }
            catch (Exception error) when (error is MosaikException || IsClosing || Group.Completion.IsCompleted)
            {
                if (isFirstAttempt && !IsClosing)
                    JobsLog.SubscriptionPending(Logger, Name, error.Message);
            }
        });
    }

    private sealed record PendingLevelActivation(List<Call> DeferredCalls, HashSet<string> DeferredIdsAndKeys);
}
