using System.Text;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Priorities are ordered as Rust orders them.</summary>
public sealed class ByteOrderTests
{
    [Fact]
    public void Ascending_values_have_ascending_sort_keys()
    {
        Ascends("", "\0", "A", "a", "a\0", "a\0b", "ab", "z", "é", "\uffff", "\U00010000");
        Ascends(long.MinValue, -1, 0, 1, long.MaxValue);
        Ascends((short)-300, (short)-1, (short)0, (short)300);
        Ascends(Int128.MinValue, -1, 0, Int128.MaxValue);
        Ascends(0UL, 1UL, 256UL, ulong.MaxValue);
        Ascends(false, true);
        Ascends<byte[]>([], [0], [0, 0], [0, 1], [1], [255]);
        Ascends<uint?>(null, 0, 1);
        Ascends((0UL, "b"), (1UL, ""), (1UL, "a"));
        Ascends(new Ticket(1, null), new Ticket(1, ""), new Ticket(1, "a"), new Ticket(2, null));
        Ascends<List<int>>([], [1], [1, 0], [1, 5], [2]);
        Ascends(new Rune('a'), new Rune('é'), new Rune(0x10000));
        Ascends(TimeSpan.Zero, TimeSpan.FromTicks(1), TimeSpan.MaxValue);
        Ascends(DateOnly.MinValue, new DateOnly(2026, 12, 31), new DateOnly(2027, 1, 1));
        Ascends(TimeOnly.MinValue, new TimeOnly(11, 59), TimeOnly.MaxValue);
        Ascends(Guid.Empty, new Guid("00000001-0000-0000-0000-000000000000"), new Guid("01000000-0000-0000-0000-000000000000"));
    }

    [Fact]
    public void Records_are_ordered_by_their_serialized_members()
    {
        Ascends(new Rank(1, 9), new Rank(2, 0));
        Ascends(new Special(1, 9), new Special(2, 0));
        Ascends(new Place { Street = 1, Number = 9 }, new Place { Street = 2, Number = 0 });
        Assert.Equal(sizeof(ulong), new Orders<Due>().Of(new Due(1)).Order?.Length); // computed properties do not affect the order
        Assert.Null(KeyRules.FindProblem<Due>());
    }

    [Fact]
    public void Types_without_a_common_order_are_refused()
    {
        Assert.Contains("floating-point", Refused<double>(), StringComparison.Ordinal);
        Assert.Contains("floating-point", Refused<(int, float)>(), StringComparison.Ordinal);
        Assert.Contains("cannot be ordered", Refused<Dictionary<int, int>>(), StringComparison.Ordinal);
        Assert.Contains("order of its elements is not defined", Refused<HashSet<int>>(), StringComparison.Ordinal);
    }

    [Fact]
    public void Keys_have_one_encoding_for_each_value()
    {
        Assert.Null(KeyRules.FindProblem<string>());
        Assert.Null(KeyRules.FindProblem<(int, byte[])>());
        Assert.Null(KeyRules.FindProblem<Ticket>());
        Assert.Null(KeyRules.FindProblem<Mosaik.Primitives.PeerId>());
        Assert.Null(KeyRules.FindProblem<SortedSet<int>>());
        Assert.NotNull(KeyRules.FindProblem<double>());
        Assert.NotNull(KeyRules.FindProblem<List<(int, float)>>());
        Assert.NotNull(KeyRules.FindProblem<Dictionary<string, int>>());
        Assert.NotNull(KeyRules.FindProblem<(int, HashSet<int>)>());
    }

    private static string Refused<T>() => Assert.Throws<NotSupportedException>(static () => SortKeyEncoders.Create<T>()).Message;

    private static void Ascends<T>(params T[] values)
    {
        var form = new Orders<T>();
        var orders = values.Select(form.Of).ToArray();
        for (var i = 1; i < values.Length; i++)
        {
            var ((rank, order), (next, nextOrder)) = (orders[i - 1], orders[i]);
            Assert.True(rank < next || (rank == next && order.AsSpan().SequenceCompareTo(nextOrder) < 0), $"{values[i - 1]} < {values[i]}");
        }
    }

    private sealed class Orders<T>
    {
        private readonly PriorityOrdering<T> _form = PriorityOrdering<T>.Instance;

        public (ulong Rank, byte[]? Order) Of(T value)
        {
            var order = _form.ComputeSortKey(CanonicalCodec<T>.Instance.Converter.Encode(in value), out var rank);
            return (rank, order);
        }
    }

    internal sealed record Ticket(int Number, string? Note);

    /// <summary>The compiler emits the explicit property after the generated one, which differs from the parameter order.</summary>
    internal sealed record Rank(int Level, int Sub)
    {
        public int Level { get; init; } = Level;
    }

    internal record General(int Level);

    internal sealed record Special(int Level, int Sub) : General(Level);

    internal sealed class Place
    {
        public int Sum => Number - Street;

        public int Street { get; set; }

        public int Number { get; set; }
    }

    internal sealed record Due(ulong At)
    {
        public double Days => At / 86_400.0;
    }
}
