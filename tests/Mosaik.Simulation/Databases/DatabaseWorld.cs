using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Simulation.Databases;

/// <summary>
/// Two releases and the CLI use two replicas of a database's state machine, through an ideal log that delays and repeats commands. This part has
/// the script: deployments, the operator, the leader's commands, snapshots and restores.
/// </summary>
/// <remarks>Every fourth seed continues until one <see cref="Situation"/> has occurred, so a script that stops reaching a situation fails.</remarks>
internal sealed partial class DatabaseWorld
{
    private const int MinCommands = 100, MaxSteps = 200_000, LargeKeyCount = 100;
    private const long StartTime = 1_800_000_000_000;

    private readonly EventLoop _loop;
    private readonly RandomSource _random;
    private readonly TableLimits _limits;
    private readonly int _keyCount;
    private readonly Schemas _schemas = new();
    private readonly SortedDictionary<Writer, SchemaReconciler> _releases = [];
    private readonly SortedSet<Situation> _situations = [];
    private readonly List<(IEnumerable<ReadOnlyMemory<byte>> Chunks, DatabaseModel Model)> _backups = [];
    private readonly Action[] _actions;

    // The follower publishes no states, so it edits its trees in place.
    private TableCore _leader, _follower;
    private DatabaseState _state;
    private DatabaseModel _model = new();
    private ulong _term = 1;
    private int _commandCount, _restoreCount;

    private DatabaseWorld(EventLoop loop)
    {
        (_loop, _random) = (loop, loop.Random.Stream("script"));
        _limits = new(MaxTombstones: _random.Pick(3, 1000), MaxSweepRows: _random.Pick(1, 2, 1024), MaxFeedChanges: _random.Pick(0, 4));
        _keyCount = _random.OneIn(16) ? LargeKeyCount : _random.Pick(4, 6, 10);
        (_leader, _follower) = (new(_limits, isDatabase: true), new(_limits, isDatabase: true));
        _state = DatabaseState.From(_leader.Freeze());
        (Action Action, int Weight)[] actions =
        [
            (Transact, 30), (RunChain, 8), (Import, 4), (ClaimVacatedAddress, 10), (Reconcile, 8), (Build, 10), (CorrectDuplicate, 5), (Migrate, 5),
            (Expire, 1), (EndLease, 4), (Deploy, 3), (Drop, 3), (ReplaceLeader, 4), (BackUp, 1), (Restore, 1), (FollowFeed, 8),
        ];
        _actions = [.. actions.SelectMany(static entry => Enumerable.Repeat(entry.Action, entry.Weight))];
    }

    private enum Situation
    {
        Conflict, RefusedOldRelease, RefusedCli, RefusedLink, CommittedChain, TransferredUniqueKey, OverdueHolder, WriteToMissingTable, WriteAcrossRestore,
        WriteDuringBuild, SnapshotDuringBuild, DuplicatesStopRollout, RestoredSuspendedRow, SuspendedRowLostKey, RestoreBeforeTable, RestoreWithinCopy,
        StaleDeclaration, IndexReadOfOwnWrite, DamagedRow,
    }

    private long Time => StartTime + (long)_loop.Now.TotalMilliseconds;

    private void Run(Situation? goal)
    {
        _releases[Writer.OldRelease] = _schemas.CreateReconciler(Writer.OldRelease);
        Reconcile();
        _loop.Schedule(TimeSpan.FromMilliseconds(150), Act);
        _loop.Schedule(_random.Milliseconds(200, 600), () => _releases[Writer.NewRelease] = _schemas.CreateReconciler(Writer.NewRelease));
        _loop.Run(() => _commandCount >= MinCommands && (goal is null || _situations.Contains(goal.Value)));
        CompareReplicas();

        void Act()
        {
            if (_loop.Step > MaxSteps)
                Fail("every situation occurs", $"{goal} has not occurred");
            _random.Pick(_actions)();
            _loop.Schedule(_loop.Now + TimeSpan.FromMilliseconds(10), Act);
        }
    }

    private void Note(Situation situation, bool hasOccurred = true)
    {
        if (hasOccurred)
            _situations.Add(situation);
    }

    private void Delay(Action action) => _loop.Schedule(_loop.Now + _random.Milliseconds(0, _random.Pick(0, 30, 150)), action);

    /// <summary>Applies a command to both replicas, lets the model follow, and checks the result.</summary>
    /// <remarks>While the model follows, <see cref="_state"/> is still the state before the command.</remarks>
    private void Apply(TableCommand command, Action? updateModel = null)
    {
        var bytes = command.Encode();
        _loop.Record(0, command.GetType().Name, (ulong)++_commandCount, bytes);
        _leader.Apply(bytes, _term, Time);
        _follower.Apply(bytes, _term, Time);
        _follower.Reclaim(_random.NextBelow(3));
        _model.RemoveRows((_, row) => row.ExpiresAt != 0 && row.ExpiresAt <= Time);
        updateModel?.Invoke();
        Publish();
    }

    private void Deploy()
    {
        var release = _random.Pick(Writer.OldRelease, Writer.NewRelease, Writer.NewRelease);
        var stops = _releases.Count == 2 && _random.OneIn(2);
        _loop.Faults.Count(stops == (release == Writer.NewRelease) ? FaultKind.Rollback : FaultKind.RollingUpdate);
        if (stops)
            _releases.Remove(release);
        else
            _releases[release] = _schemas.CreateReconciler(release);
    }

    private void Reconcile()
    {
        var (release, reconciler) = _random.Pick(_releases.ToArray());
        var plan = reconciler.Plan(_state);
        CheckPlan(release, plan);
        if (plan.Declaration is not { } declaration)
            return;
        if (SchemaReconciler.Check(declaration, _state, long.MaxValue, (index, row) => GetIndex(index.Id).Binding.FindMismatch(row.GetPart(1))) is { } refusal)
            Fail(Rollout, refusal.Reason);
        Declare(declaration);
    }

    private void Drop() => Declare(new(_state.Catalog.Version, [], [], [_random.OneIn(3) ? _schemas.GetId(PickTable()) : _random.Pick(_schemas.Indexes).Id]));

    private void Declare(TableCommand.Declare declaration)
    {
        Delay(() => Apply(declaration, UpdateModel));

        void UpdateModel()
        {
            if (declaration.ExpectedVersion != _state.Catalog.Version)
            {
                Note(Situation.StaleDeclaration);
                return;
            }

            for (var table = 0; table < Schemas.TableCount; table++)
            {
                var id = _schemas.GetId(table);
                _feeds[table].MayReset |= !_model.Tables.ContainsKey(table);
                if (declaration.Drops.Contains(id))
                    _model.Tables.Remove(table);
                if (Array.Find(declaration.Tables, entry => entry.Id == id) is { } declared)
                    _model.Tables[table] = declared.Access;
            }

            _model.RemoveRows((key, _) => !_model.Tables.ContainsKey(key.Table));
            _model.Indexes.RemoveAll(index => declaration.Drops.Contains(index.Id) || !_model.Tables.ContainsKey(index.Table));
            _model.Enforced.RemoveAll(index => !_model.Indexes.Contains(index));
            _model.Indexes.AddRange(_schemas.Indexes.Where(index => Array.Exists(declaration.Indexes, bytes => bytes.SequenceEqual(index.Binding.Definition.Encoded))));
        }
    }

    private void Build()
    {
        if (_leader.GetNextBuildCommand() is not TableCommand.BuildIndex command)
            return;
        Delay(() =>
        {
            Apply(_random.OneIn(3) ? command : command with { MaxRows = (uint)(1 + _random.NextBelow(_keyCount / 2)) });
            if (_leader.Tables.Any(HasPartialIndex))
                _random.Pick<Action>(ReplaceLeader, Transact)();
        });
    }

    // The archive is filled and opened, and later sealed and unsealed. A delayed copy can arrive after the table was opened.
    private void Migrate()
    {
        if (_state.Catalog.FindTable(_schemas.GetId(Schemas.Archive)) is not { } table)
            return;
        if (table.Access == TableAccess.Sealed || _random.OneIn(5))
        {
            Declare(new(_state.Catalog.Version, [table with { Access = table.Access == TableAccess.Open ? TableAccess.Sealed : TableAccess.Open }], [], []));
        }
        else if (table.Access == TableAccess.Filling && _random.OneIn(6))
        {
            _feeds[Schemas.Archive].MayReset = true;
            Apply(new TableCommand.ClearTable(table.Id), () => _model.RemoveRows(static (key, _) => key.Table == Schemas.Archive));
        }
        else
        {
            var expires = _random.OneIn(3);
            var operation = CreateOperation(Verb.Set, Schemas.Archive) with { Lifetime = expires ? RowLifetime.Until(DateTimeOffset.FromUnixTimeMilliseconds(Time + 500)) : default };
            var write = Attempt(Writer.NewRelease, [operation]).Proposal.Writes[0];
            Delay(() => Apply(expires ? new TableCommand.CopyExpiring(write) : new TableCommand.Copy(write), () =>
            {
                if (_model.Tables.GetValueOrDefault(Schemas.Archive) != TableAccess.Filling)
                    return;
                _model.Run(operation, Writer.None, Time);
                Delay(BackUp);
            }));
        }
    }

    private void Expire() => Apply(new TableCommand.Expire());

    // One command affects only some of the owner's rows, so the model adopts the state machine's choice.
    private void EndLease()
    {
        if (_leader.Leases.Count == 0)
            return;
        var ((owner, renewal), isClosing) = (_random.Pick(_leader.Leases.ToArray()), _random.OneIn(4));
        _silentWriter = ((Writer)owner, Time + _random.Pick(0, 400));
        Apply(isClosing ? new TableCommand.Release(owner) : new TableCommand.Revoke(owner, renewal), () =>
        {
            foreach (var (key, row) in _model.Rows.Where(row => (ulong)row.Value.Owner == owner && !row.Value.IsSuspended && !HasRow(row.Key)).ToList())
            {
                if (isClosing)
                    _model.Rows.Remove(key);
                else
                    _model.Rows[key] = row with { IsSuspended = true };
            }
        });
    }

    private void ReplaceLeader()
    {
        _loop.Record(0, "elects the follower", ++_term);
        CompareReplicas();
        if (_random.OneIn(2))
        {
            _loop.Faults.Count(FaultKind.Restart);
            _follower = Load(_leader.Save(), _term % 2 == 0 ? _leader.SaveIndexKeys() : null); // a restart has the keys, and a transfer lacks them
            Note(Situation.SnapshotDuringBuild, _leader.Tables.Any(HasPartialIndex));
        }

        (_leader, _follower) = (_follower, _leader);
        Publish();
    }

    // The chunks are encoded only at the restore, so later commands must not affect them.
    private void BackUp() => _backups.Add((_leader.Save(), _model.Copy()));

    private void Restore()
    {
        if (_backups.Count == 0)
            return;
        _loop.Faults.Count(FaultKind.Recovery);
        _loop.Record(0, "restores", (ulong)++_restoreCount);
        var (chunks, model) = _backups[^(1 + _random.NextBelow(_random.OneIn(4) ? _backups.Count : Math.Min(3, _backups.Count)))];
        Note(Situation.RestoreBeforeTable, model.Tables.Count < _model.Tables.Count);
        Note(Situation.RestoreWithinCopy, model.Tables.GetValueOrDefault(Schemas.Archive) == TableAccess.Filling && model.Scan(Schemas.Archive).Any());
        (_leader, _follower, _model) = (Load(chunks), Load(chunks), model.Copy());
        var skip = new NumberSkip(new LogCursor(new Term(++_term), new LogIndex(1)), Time);
        _leader.SkipNumbers(skip);
        _follower.SkipNumbers(skip);
        Array.ForEach(_feeds, static feed => feed.MayReset = true);
        Publish();
        foreach (var (release, reconciler) in _releases)
        {
            reconciler.OnStateReplaced();
            CheckPlan(release, reconciler.Plan(_state));
        }
    }

    private TableCore Load(IEnumerable<ReadOnlyMemory<byte>> chunks, IEnumerable<ReadOnlyMemory<byte>>? indexKeys = null)
    {
        var core = new TableCore(_limits, isDatabase: true);
        var load = core.BeginLoad(new LoadPipeline());
        load.UseIndexKeys!(indexKeys ?? []);
        load.Consume(new(chunks));
        return core;
    }

    internal sealed class Kind : IWorld
    {
        public string Name => "database";

        public int Plan => 1;

        public string Summary => "two releases and the CLI race for unique keys on a database's cores; index builds, drops, copies, snapshots and restores";

        public RunResult Run(ulong seed, RunOptions options)
        {
            var (loop, goals) = (new EventLoop(seed, options), Enum.GetValues<Situation>());
            var world = new DatabaseWorld(loop);
            Violation? violation = null;
            try
            {
                world.Run(seed % 4 == 0 ? goals[seed / 4 % (ulong)goals.Length] : null);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                var broken = error as InvariantViolationException;
                violation = new Violation(broken?.Invariant ?? "EXCEPTION", broken?.Detail ?? error.ToString(), loop.Trace.Recent(10));
            }

            return new RunResult(seed, loop.Step, loop.Now, loop.Trace.Hash, loop.Faults, violation) { Notes = [string.Join(' ', world._situations)] };
        }
    }
}
