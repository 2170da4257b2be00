using System.Globalization;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Testing;

/// <summary>The check names the first command after which two replicas differ.</summary>
public sealed class StateMachineAssertTests
{
    [Theory]
    [InlineData("random", "after command 13 (113), in the reply", "randomness")]
    [InlineData("culture", "after command 13 (113), in the reply", "culture")]
    [InlineData("log position", "after command 13 (113), in the reply", "Apply must not depend on")]
    [InlineData("batch", "after command 2 (102), in the reply", "ApplyBatch")]
    [InlineData("unsaved field", "after command 3 (103), in the reply", "a snapshot of 2 commands")]
    [InlineData("live chunk", "after no command, in the result of the query", "declared immutable")]
    [InlineData("exception", "Apply throws for command 13 (113) on every replica", "would stop the group")]
    public void A_mistake_is_named_with_its_command(string mistake, string place, string rule)
    {
        var message = Assert.Throws<InvalidOperationException>(() => StateMachineAssert.Replicates(() => new Sum(mistake), Enumerable.Range(101, 20))).Message;
        Assert.Contains(place, message, StringComparison.Ordinal);
        Assert.Contains(rule, message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_correct_state_machine_passes() =>
        Assert.Null(Record.Exception(static () => StateMachineAssert.Replicates(static () => new Sum("none"), Enumerable.Range(101, 20), format: DatumFormat.Json())));

    [Fact]
    public void A_check_that_could_not_fail_is_refused()
    {
        var shared = new Sum("none");
        Assert.Throws<ArgumentException>("commands", static () => StateMachineAssert.Replicates(static () => new Sum("none"), []));
        Assert.Throws<ArgumentException>("machineFactory", () => StateMachineAssert.Replicates(() => shared, [1]));
        Assert.Throws<ArgumentException>("queries", static () => StateMachineAssert.Replicates(static () => new NoOp(), [default]));
    }

    private sealed class Sum(string mistake) : IStateMachine<int, Unit, long, string>, ISnapshotable
    {
        private long _total, _count;

        public UniqueId Signature => UniqueId.From("sum");

        public bool HasImmutablePieces => mistake == "live chunk";

        public string Apply(int command, in ApplyContext context)
        {
            _total += command;
            _count++;
            return (mistake, command) switch
            {
                ("random", 113) => Guid.NewGuid().ToString(),
                ("culture", 113) => 1.5.ToString(CultureInfo.CurrentCulture),
                ("log position", 113) => context.LogPosition.ToString(),
                ("exception", 113) => throw new NotSupportedException(),
                ("unsaved field", _) => $"{_count}",
                _ => $"{_total} at {context.Time.Ticks}",
            };
        }

        public void ApplyBatch(ReadOnlySpan<int> commands, Span<string> replies, in ApplyContext context)
        {
            for (var i = 0; i < commands.Length; i++)
                replies[i] = Apply(commands[mistake == "batch" ? 0 : i], context);
        }

        public long Query(Unit query) => _total;

        public IEnumerable<ReadOnlyMemory<byte>> Save()
        {
            yield return BitConverter.GetBytes(_total);
        }

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _total = BitConverter.ToInt64(pieces[0].Span);
    }
}
