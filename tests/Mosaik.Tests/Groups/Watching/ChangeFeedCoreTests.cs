using System.Text.Json;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Watching;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Watching;

/// <summary>The change feed's decisions, compared with a model that knows every entry of every log that the group has had.</summary>
public sealed class ChangeFeedCoreTests
{
    private const ulong RecoveryTerms = 1 << 20;

    [Theory, Slow]
    [InlineData(true, true), InlineData(true, false), InlineData(false, true), InlineData(false, false)]
    public void A_reader_gets_the_next_command_of_its_own_log_or_a_justified_gap(bool requiresQuorum, bool appliesWholeLog)
    {
        var outcomes = new HashSet<string>(StringComparer.Ordinal);
        for (ulong seed = 1; seed <= 500; seed++)
        {
            var model = new Model(new SimulationRandom(seed), requiresQuorum, appliesWholeLog);
            for (var step = 0; step < 600; step++)
                outcomes.Add(model.Step($"seed {seed}, step {step}"));
        }

        Assert.Superset(new HashSet<string>(["command", "idle", "ahead", "evicted", "replaced", "replaced and ahead"], StringComparer.Ordinal), outcomes);
    }

    [Theory]
    [InlineData(true, true, 5, 9, true)] // a leader has every committed entry of its term
    [InlineData(true, true, 5, 10, false)]
    [InlineData(true, true, 4, 9, false)] // the leader may have been deposed
    [InlineData(true, false, 5, 9, false)]
    [InlineData(true, false, 6, 9, false)]
    [InlineData(false, true, 5, 9, true)]
    [InlineData(false, false, 5, 9, false)]
    [InlineData(false, false, 4, 9, true)] // the checkpoint is from another side of a partition
    [InlineData(false, false, 6, 9, true)]
    [InlineData(false, false, 6, 10, false)]
    public void A_checkpoint_ahead_is_a_gap_if_the_member_cannot_reach_it(bool requiresQuorum, bool isLeader, ulong term, ulong lastIndex, bool isGap)
    {
        var core = new ChangeFeedCore(maxCommands: 1, maxBytes: 1, appliesWholeLog: false);
        core.Publish(new()
        {
            RequiresQuorum = requiresQuorum,
            IsOnline = true,
            IsLeader = isLeader,
            Term = new(term),
            Applied = new(new(4), new(8)),
            LastLogIndex = new(lastIndex),
        });
        Assert.Equal(isGap, core.Read(new(new(new(5), new(10)), logId: 0, digest: 1)) is { IsGap: true });
    }

    [Fact]
    public void Another_command_at_the_same_position_is_a_gap()
    {
        // A sole voter whose disk was replaced by an old copy reuses terms within one history.
        var position = new LogCursor(Term.One, LogIndex.One);
        var cores = Enumerable.Range(0, 2).Select(i =>
        {
            var core = new ChangeFeedCore(maxCommands: 1, maxBytes: 1, appliesWholeLog: false);
            core.Append(position, [(byte)i], reply: null);
            core.Publish(new() { RequiresQuorum = true, IsOnline = true, Applied = position });
            return core;
        }).ToArray();
        Assert.True(cores[1].Read(Assert.NotNull(cores[0].Read(default)).Checkpoint) is { IsGap: true });
    }

    [Fact]
    public void Tokens_keep_their_meaning()
    {
        var core = new ChangeFeedCore(maxCommands: 1, maxBytes: 10, appliesWholeLog: true);
        core.Append(new(Term.One, new(1)), [1, 2], reply: null);
        core.Append(new(Term.One, new(26)), [3], reply: null);
        core.Publish(new() { IsOnline = true, Applied = new(Term.One, new(26)), BootstrapId = 0xab });
        var checkpoint = Assert.NotNull(core.Read(Assert.NotNull(core.Read(default)).Checkpoint)).Checkpoint;

        Assert.Equal("1a-1-ab-8796d993fc61ae55", checkpoint.Token);
        Assert.Equal(checkpoint, GroupCheckpoint.Parse(checkpoint.Token));
        Assert.Equal(checkpoint, JsonSerializer.Deserialize<GroupCheckpoint>(JsonSerializer.Serialize(checkpoint)));
        Assert.Equal(default, GroupCheckpoint.Parse(default(GroupCheckpoint).Token));
        string[] invalidTokens = ["", "26", "1-2-3", "1-2-3-4-5", "0-1-0-0", "1-1-0-x"];
        Assert.All(invalidTokens, static token => Assert.Throws<FormatException>(() => GroupCheckpoint.Parse(token)));
    }

    /// <summary>A log entry. Two logs agree up to an index exactly if they hold the same instance there.</summary>
    private sealed class Entry(LogCursor position, byte[]? command)
    {
        public LogCursor Position => position;

        public int Index => (int)position.Index.Value;

        public byte[]? Command => command;
    }

    private sealed class Log(List<Entry> entries, ulong bootstrapId, ulong historyId)
    {
        public List<Entry> Entries => entries;

        public ulong BootstrapId => bootstrapId;

        public ulong HistoryId => historyId;

        public ulong Term { get; set; } = 1;

        public bool HasOwnCommand { get; set; }
    }

    private sealed class Member(ChangeFeedCore core, Log log)
    {
        public ChangeFeedCore Core => core;

        public Log Log { get; set; } = log;

        public List<Entry> Retained { get; } = [];

        public int Floor { get; set; }

        public int Applied { get; set; }

        public FeedView? View { get; set; }
    }

    private sealed record Reader(GroupCheckpoint Checkpoint, Entry? Last, Log? Source);

    private sealed class Model
    {
        private const int MaxCommands = 12, MaxBytes = 40;

        private readonly SimulationRandom _random;
        private readonly bool _requiresQuorum, _appliesWholeLog;
        private readonly List<Log> _logs = [new([], bootstrapId: 1, historyId: 1)];
        private readonly Member[] _members;
        private readonly Reader[] _readers = [.. Enumerable.Repeat(new Reader(default, null, null), 4)];
        private ulong _lastUniqueNumber = 1;

        public Model(SimulationRandom random, bool requiresQuorum, bool appliesWholeLog)
        {
            (_random, _requiresQuorum, _appliesWholeLog) = (random, requiresQuorum, appliesWholeLog);
            _members = [.. Enumerable.Range(0, 3).Select(_ => new Member(new(MaxCommands, MaxBytes, appliesWholeLog), _logs[0]))];
        }

        public string Step(string context)
        {
            var member = _members[_random.NextBelow(_members.Length)];
            switch (_random.NextBelow(100))
            {
                case < 12:
                    Extend(member.Log);
                    break;
                case < 14:
                    Elect(member.Log);
                    break;
                case < 15:
                    Restart(member, _random.NextBelow(2) == 0 ? Fork(member.Log) : _logs[_random.NextBelow(_logs.Count)], snapshotIndex: 0);
                    break;
                case < 17 when !_appliesWholeLog:
                    Restart(member, member.Log, _random.NextBelow(member.Log.Entries.Count + 1));
                    break;
                case < 30:
                    Apply(member, _random.NextBelow(8));
                    break;
                case < 45:
                    Publish(member);
                    break;
                default:
                    return Read(member, _random.NextBelow(_readers.Length), context);
            }

            Assert.True((member.Retained.Count, SizeOf(member.Retained)) == (member.Core.Count, member.Core.Bytes), context);
            return "";
        }

        private static long SizeOf(List<Entry> entries) => entries.Sum(static entry => (long)entry.Command!.Length);

        private static void Add(Log log, byte[]? command) => log.Entries.Add(new(new(new(log.Term), new((ulong)log.Entries.Count + 1)), command));

        private static void Restart(Member member, Log log, int snapshotIndex)
        {
            (member.Log, member.Floor, member.Applied, member.View) = (log, snapshotIndex, snapshotIndex, null);
            member.Retained.Clear();
            member.Core.Restart(snapshotIndex == 0 ? default : log.Entries[snapshotIndex - 1].Position);
        }

        private static void Apply(Member member, int count)
        {
            foreach (var entry in member.Log.Entries.Skip(member.Applied).Take(count))
            {
                member.Applied++;
                if (entry.Command is null)
                    continue;
                member.Core.Append(entry.Position, entry.Command, reply: entry);
                member.Retained.Add(entry);
                while (member.Retained.Count > MaxCommands || (SizeOf(member.Retained) > MaxBytes && member.Retained.Count > 1))
                {
                    member.Floor = member.Retained[0].Index;
                    member.Retained.RemoveAt(0);
                }
            }
        }

        // Most commands are equal, so a command's own hash rarely tells two logs apart. Without snapshots, logs differ in one early command.
        private void Extend(Log log)
        {
            if (_random.NextBelow(5) == 0)
                Add(log, command: null);
            else if (_appliesWholeLog && !log.HasOwnCommand)
                Add(log, BitConverter.GetBytes(++_lastUniqueNumber));
            else
                Add(log, new byte[_random.NextBelow(20) == 0 ? _random.NextBelow(2 * MaxBytes) : 2]);
            log.HasOwnCommand |= log.Entries[^1].Command is not null;
        }

        // Terms are unique in Available mode, except with Rust members, which require the whole log.
        private void Elect(Log log)
        {
            log.Term = _requiresQuorum || _appliesWholeLog ? log.Term + 1 : ++_lastUniqueNumber;
            if (_requiresQuorum)
                Add(log, command: null);
        }

        /// <summary>Creates the log of another bootstrap, of a restore, or of another side of a partition.</summary>
        private Log Fork(Log source)
        {
            var prefix = source.Entries[.._random.NextBelow(source.Entries.Count + 1)];
            var id = ++_lastUniqueNumber;
            var log = new Log(prefix, prefix.Count == 0 ? id : source.BootstrapId, id);
            if (prefix.Count > 0)
            {
                log.Term = prefix[^1].Position.Term.Value + (_requiresQuorum ? RecoveryTerms - 1 : 0);
                Elect(log);
            }

            _logs.Add(log);
            return log;
        }

        private void Publish(Member member)
        {
            var (log, isOnline) = (member.Log, _random.NextBelow(8) > 0);
            var view = new FeedView
            {
                RequiresQuorum = _requiresQuorum,
                IsOnline = isOnline,
                Term = new(log.Term),
                Applied = member.Applied == 0 ? default : log.Entries[member.Applied - 1].Position,
                LastLogIndex = new((ulong)(member.Applied + _random.NextBelow(log.Entries.Count - member.Applied + 1))),
                BootstrapId = log.BootstrapId,
                HistoryId = _requiresQuorum ? log.HistoryId : 0,
            };
            Assert.Equal(member.View != view, member.Core.Publish(view));
            member.View = view;
        }

        private string Read(Member member, int readerNumber, string context)
        {
            var (reader, log) = (_readers[readerNumber], member.Log);
            var result = member.Core.Read(GroupCheckpoint.Parse(reader.Checkpoint.Token));
            var (index, applied) = (reader.Last?.Index ?? 0, (int)(member.View?.Applied.Index.Value ?? 0));
            if (member.View is not { } view || member.Floor > applied || !(view.IsOnline || _requiresQuorum))
            {
                Assert.True(result is null, $"{context}: an unpublished or unverified state is visible");
                return "paused";
            }

            var isInLog = index == 0 || log.Entries.ElementAtOrDefault(index - 1) == reader.Last;
            var next = log.Entries.Take(applied).Skip(index).FirstOrDefault(static entry => entry.Command is not null);
            var mustReportGap = index < member.Floor || (!isInLog && index <= applied);
            var mayReportGap = mustReportGap || !isInLog || IsUnprovable(reader, log, view.Term.Value, isAhead: index > applied);
            if (result is not { } item)
            {
                var isBlocked = mustReportGap ? !view.IsOnline : next is null || (mayReportGap && !view.IsOnline);
                Assert.True(isBlocked, $"{context}: the reader waits for nothing");
                return index > applied ? "ahead" : "idle";
            }

            if (!item.IsGap)
            {
                Assert.True(isInLog && !mustReportGap && item.Reply == next && item.Command == next?.Command, $"{context}: wrong command");
                _readers[readerNumber] = new(item.Checkpoint, next, log);
                return "command";
            }

            Assert.True(mayReportGap && view.IsOnline && item.Checkpoint.Position.Index.Value == (ulong)member.Floor, $"{context}: wrong gap");
            Assert.False(member.Core.Read(item.Checkpoint) is { IsGap: true }, $"{context}: a gap follows a gap");
            _readers[readerNumber] = new(item.Checkpoint, member.Floor == 0 ? null : log.Entries[member.Floor - 1], log);
            return (isInLog, index > applied) switch
            {
                (false, false) => "replaced",
                (false, true) => "replaced and ahead",
                _ => index < member.Floor ? "evicted" : "unprovable",
            };
        }

        /// <summary>The documented cases in which a member cannot prove that a valid checkpoint belongs to its log.</summary>
        private bool IsUnprovable(Reader reader, Log log, ulong memberTerm, bool isAhead)
        {
            if (reader.Last is not { Position.Term.Value: var term } last)
                return false;
            if (_requiresQuorum && term >= RecoveryTerms && reader.Source != log && (isAhead || !_appliesWholeLog))
                return true;
            if (isAhead)
                return !_requiresQuorum && term != memberTerm;
            return last.Command is null && (!_requiresQuorum || (term < RecoveryTerms && log.HistoryId != log.BootstrapId));
        }
    }
}
