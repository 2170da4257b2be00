using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>Gathers the facts for the <see cref="MigrationRule"/> of one open collection, and carries out its steps.</summary>
internal sealed class Migrator : IAsyncDisposable
{
    private const string LateWrites = "the old collection was written after it had been copied, and the new one lacks those writes; migrate to a "
        + "new name to copy it again, or set IgnoreLateWrites to keep the new collection as it is";

    // The facts come from three groups and the catalog, which have no common signal.
    private static readonly TimeSpan BusyPoll = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan IdlePoll = TimeSpan.FromSeconds(2);

    /// <summary>After this time, a peer that lists the source but has made no bond counts as stopped.</summary>
    private static readonly TimeSpan BondingTime = TimeSpan.FromSeconds(10);

    /// <summary>How long a peer's announcement of the record may lag behind its bond in the target.</summary>
    private static readonly TimeSpan AnnouncingTime = TimeSpan.FromSeconds(3);

    private readonly CollectionInstance _target;
    private readonly MigrationCopier _copier;
    private readonly MigrationReadiness _readiness;
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly TaskSet _tasks;
    private readonly CancellationTokenSource _stop = new();
    private readonly MigrationParts _first;
    private readonly TimeSpan _startedAt;
    private volatile MigrationParts _parts;
    private (CollectionState Source, MigrationRecord Record, bool HasChanged)? _compared;
    private (CollectionState Source, bool HasFailed)? _tried;
    private TimeSpan _nextRehearsal;
    private Dictionary<PeerId, TimeSpan> _newWriterSince = [];

    public Migrator(CollectionInstance target, MigrationParts parts, MigrationCopier copier, GroupsContext context, ILogger logger)
    {
        (_target, _first, _parts, _copier, _context, _logger) = (target, parts, parts, copier, context, logger);
        (_tasks, _startedAt) = (new TaskSet(context.Scheduler), context.Now);
        _readiness = new MigrationReadiness(target, parts, Gate);
        context.Discovery.Driver.Readiness.Add(_readiness);
        _tasks.Start(RunAsync);
    }

    private MigrationGate Gate => _target.Gate!; // set for every collection that has a migration

    private StoreId Source => _parts.Source.StoreId;

    /// <summary>
    /// Switches to writer handles if the migrator has only reader handles. Requires the lock of <see cref="NetworkCollections"/>.
    /// </summary>
    public bool TryAdopt(MigrationParts parts)
    {
        if (_parts.Record is Register<string> || parts.Record is not Register<string>)
            return false;
        _parts = parts;
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        _context.Discovery.Driver.Readiness.Remove(_readiness);
        _stop.Cancel();
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
        await _parts.DisposeAsync().ConfigureAwait(false);
        await _first.DisposeAsync().ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task RunAsync()
    {
        var pause = new Signal(_context.Scheduler, _context.TimeProvider);
        try
        {
            while (_target.Group.State != Groups.GroupState.Terminated)
            {
                await TryAdvanceAsync().ConfigureAwait(false);
                await pause.WaitAsync(_readiness.Step >= MigrationStep.Refuse ? IdlePoll : BusyPoll, _stop.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested)
        {
            // The last handle was closed.
        }

        Gate.Hold("it was closed before its migration was complete", isLasting: true);
    }

    private async Task TryAdvanceAsync()
    {
        try
        {
            await AdvanceAsync(_parts).ConfigureAwait(false);
        }
        catch (MigrationFailure failure)
        {
            _tried = (_parts.Source.Shared.State, HasFailed: true);
            Refuse(failure.Message, failure.InnerException);
        }
        catch (InvalidDataException error)
        {
            Refuse("the register with its progress was overwritten; remove the declaration if the migration was complete, or migrate to a new name", error);
        }
        catch (Exception error) when (error is MosaikException or ObjectDisposedException)
        {
            CollectionsLog.MigrationInterrupted(_logger, error, _target.StoreId, Source);
        }
    }

    private async Task AdvanceAsync(MigrationParts parts)
    {
        var record = parts.ReadRecord();
        var hasLateWrites = record is { IsComplete: true } ? await CompareAsync(parts.Source, record).ConfigureAwait(false) : null;
        if (Gate.IsOpen)
        {
            if (hasLateWrites is true && _readiness.Warning is null)
                CollectionsLog.LateWrites(_logger, _target.StoreId, Source);
            _readiness.Warning = hasLateWrites is true ? LateWrites : null;
            if (record is not { IsComplete: true } && parts.Record is Register<string> register && register.When.Online().IsMet && parts.Source.When.Online().IsMet)
                await _copier.AdoptAsync(parts.Source, register, _stop.Token).ConfigureAwait(false);
            return;
        }

        if (parts.Source.Shared.ReadObstacle is { Kind: SuspensionKind.DefinitionConflict } conflict)
        {
            Refuse($"its source cannot be opened, because {conflict.Cause}; {conflict.Fix ?? CollectionMigration.SourceFix}", null);
            return;
        }

        var old = parts.FindStrangers(parts.Source.Shared, _context, includesUnbonded: _context.Now - _startedAt < BondingTime);
        var ahead = parts.FindStrangers(_target, _context, includesUnbonded: false);
        _newWriterSince = ahead.ToDictionary(static peer => peer, peer => _newWriterSince.GetValueOrDefault(peer, _context.Now));
        var step = new MigrationRule
        {
            Record = record,
            IsRecordOnline = parts.Record.When.Online().IsMet,
            IsSourceOnline = parts.Source.When.Online().IsMet,
            HasLateWrites = hasLateWrites,
            IsTargetOnline = _target.Group.IsOnline,
            LeadsTarget = _target.Group.IsLeader && parts.Record is Register<string>,
            TargetRevision = _target.State.Revision,
            IsTargetEmpty = _target.State.Items.Count == 0,
            HasOldWriters = old.Count > 0,
            HasNewWriters = ahead.Count > 0,
            AreNewWritersRecent = _newWriterSince.Values.All(since => _context.Now - since < AnnouncingTime),
        }.Next();
        await TakeAsync(step, parts, [.. old.Union(ahead)]).ConfigureAwait(false);
    }

    private async Task TakeAsync(MigrationStep step, MigrationParts parts, List<PeerId> strangers)
    {
        if (step is MigrationStep.AwaitRollout or MigrationStep.Copy && _tried is (var tried, HasFailed: true) && parts.Source.State.HasItemsOf(tried))
            return; // the same data would fail in the same way
        switch (step)
        {
            case MigrationStep.Open:
                Gate.Open();
                _readiness.Step = step;
                var status = _target.Group.When.Status;
                await _target.Group.Loop.PostAsync(() => status.Publish(status.Current)).ConfigureAwait(false); // conditions depend on the gate
                break;
            case MigrationStep.Refuse:
                Refuse(LateWrites, null);
                break;
            case MigrationStep.AwaitRollout:
                Rehearse(parts.Source);
                var reason = $"it is copied from {Source:N} when all replicas declare the migration, and {strangers[0]:N} does not yet";
                if (_readiness.Step != step)
                    CollectionsLog.MigrationWaits(_logger, _target.StoreId, reason);
                Hold(step, reason);
                break;
            case MigrationStep.Copy:
                var copying = $"this node is copying it from {Source:N}";
                if (_readiness.Step != step)
                    CollectionsLog.MigrationWaits(_logger, _target.StoreId, copying);
                Hold(step, copying);
                if (await _copier.CopyAsync(parts.Source, (Register<string>)parts.Record, _stop.Token).ConfigureAwait(false) is { } count)
                    CollectionsLog.Migrated(_logger, count == 0 ? LogLevel.Warning : LogLevel.Information, _target.StoreId, count, Source);
                break;
            case MigrationStep.AwaitLeader:
                Hold(step, $"its leader {_target.Group.Leader:N} is copying it from {Source:N}; if that does not finish, see the leader's log");
                break;
            default:
                Hold(step, $"this node is waiting for {(step == MigrationStep.AwaitSource ? $"its source {Source:N}" : "the progress of its migration")}");
                break;
        }
    }

    /// <summary>Converts the source without writing, so that a faulty function stops a rolling update at its first replica.</summary>
    private void Rehearse(CollectionReader source)
    {
        var (state, began) = (source.State, _context.Now);
        if (_tried is (var tried, HasFailed: false) && (began < _nextRehearsal || state.HasItemsOf(tried)))
            return;
        _copier.Convert(source);
        _tried = (state, HasFailed: false);
        _nextRehearsal = _context.Now + IdlePoll + (10 * (_context.Now - began)); // the old release keeps writing; spend a tenth of a core at most
    }

    private async Task<bool?> CompareAsync(CollectionReader source, MigrationRecord record)
    {
        if (_target.Options.IgnoreLateWrites)
            return false;
        if (_compared?.Record != record)
        {
            if (!source.When.Online().IsMet)
                return null;
            await source.CatchUpAsync(_stop.Token).ConfigureAwait(false);
            _compared = null;
        }

        var state = source.Shared.State;
        if (_compared is not { } last || (source.When.Online().IsMet && !state.HasItemsOf(last.Source)))
            _compared = last = (state, record, MigrationParts.HasChanged(state, record));
        return last.HasChanged;
    }

    private void Hold(MigrationStep step, string reason)
    {
        Gate.Hold(reason, isLasting: step is MigrationStep.AwaitRollout or MigrationStep.Refuse);
        _readiness.Step = step;
    }

    private void Refuse(string reason, Exception? cause)
    {
        if (Gate.Reason != reason)
            CollectionsLog.MigrationStopped(_logger, cause, _target.StoreId, Source, reason);
        Gate.Hold(reason, isLasting: true);
        if (!Gate.IsOpen)
            _readiness.Step = MigrationStep.Refuse;
    }
}
