using System.Collections.Immutable;
using Mosaik.Postcard.Layouts;
using static Mosaik.Postcard.Tests.Releases;

namespace Mosaik.Postcard.Tests;

public sealed class LayoutTests
{
    private static readonly PostcardSerializer Serializer = PostcardSerializer.Default;

    [Fact]
    public void The_common_changes_are_compatible_in_both_directions()
    {
        Compatible<Customer, WithEmail>();
        Compatible<Customer, WithLimit>();
        Compatible<Customer, WithBoth>();
        Compatible<Customer, Widened>();
        Compatible<Customer, WithMoreTiers>();
        Compatible<Command, LaterCommand>();
        Compatible<Box<Command>[], List<Box<Command>>>();
        Compatible<Tree, WideTree>();
        Compatible<Rights, MoreRights>();
        Compatible<byte[], List<byte>>();
        Compatible<WithLimit, WithOtherLimit>(); // every value has the member, so its default was never used
    }

    [Fact]
    public void Other_changes_are_refused_in_both_directions_by_name()
    {
        Refused<Customer, WithoutCredit>("Points is member", "Credit");
        Refused<Customer, WithoutPoints>("Points exists only");
        Refused<Customer, WithRequiredLimit>("Limit exists only");
        Refused<Customer, Inserted>("Credit is member", "Debit");
        Refused<Customer, Swapped>(" is member 3 in this release and member 4");
        Refused<Customer, WithShiftedTiers>("Gold has the number");
        Refused<Customer, Unsigned>(".Credit is", "uint");
        Refused<Customer, NullableName>(".Name is", "string?");
        Refused<Command, ShiftedCommand>("Add has the number");
        Refused<Box<Customer>, Box<WithEmail>>("Email exists only", "nested in Box.Content");
        Refused<List<Customer>, List<WithEmail>>("Email exists only");
        Refused<Box<Command>, Box<LaterCommand>>("Note exists only");
        Refused<Tree, LongerTree>("Label exists only", "Children");
        Refused<Reversed, (byte, byte)>("custom converter");
        Refused<List<int>, HashSet<int>>("Set<int>");
    }

    [Fact]
    public void A_fixed_key_may_only_be_renamed()
    {
        Assert.Null(Of<Customer>(LayoutUse.Key).FindConflict(Of<Renamed>(LayoutUse.Key)));
        foreach (var changed in (Layout[])[Of<WithEmail>(LayoutUse.Key), Of<Widened>(LayoutUse.Key), Of<WithMoreTiers>(LayoutUse.Key)])
        {
            Assert.Contains("A key", changed.FindConflict(Of<Customer>(LayoutUse.Key)), StringComparison.Ordinal);
            Assert.Contains("A key", Of<Customer>(LayoutUse.Key).FindConflict(changed), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_message_only_has_to_be_readable_by_its_receiver()
    {
        Assert.Null(Receives<WithoutPoints, Customer>());
        Assert.NotNull(Receives<Customer, WithoutPoints>());
        Assert.Null(Receives<Wrapper, ulong>());
        Assert.Null(Receives<(byte, byte), Reversed>());
        Assert.NotNull(Receives<Swapped, Customer>());

        static string? Receives<TOwn, TSent>() => Of<TOwn>(LayoutUse.Message).FindConflict(Of<TSent>(LayoutUse.Message));
    }

    [Fact]
    public void The_place_of_a_removed_member_cannot_be_reused()
    {
        var recorded = History(Of<WithEmail>(), Of<Customer>());
        Assert.Contains("Phone takes the place of Email", Of<WithPhone>().FindConflict(recorded), StringComparison.Ordinal);
        Assert.Contains("Phone takes the place of Email", recorded.FindConflict(Of<WithPhone>()), StringComparison.Ordinal);
        Assert.NotNull(Of<WithLimit>().FindConflict(recorded));
        Assert.Null(Of<WithBoth>().FindConflict(recorded));
        Assert.Contains("Phone has the position of Email", Of<WithPhone>().FindConflict(History(recorded, Of<WithEmail>())), StringComparison.Ordinal);

        Assert.Contains("Staff takes the place of Platinum", Of<OtherTiers>().FindConflict(History(Of<MoreTiers>(), Of<Tier>())), StringComparison.Ordinal);
    }

    [Fact]
    public void A_member_that_old_values_lack_keeps_its_default()
    {
        var recorded = History(Of<Customer>(), Of<WithLimit>(), Of<WithLimit>());
        Assert.Contains("default of WithOtherLimit.Limit", Of<WithOtherLimit>().FindConflict(recorded), StringComparison.Ordinal);
        Assert.NotNull(Of<WithRequiredLimit>().FindConflict(recorded));
    }

    [Fact]
    public void Upgrades_and_rollbacks_do_not_grow_the_record()
    {
        var once = History(Of<Command>(), Of<LaterCommand>(), Of<Command>());
        Assert.Equal(once, History(once, Of<LaterCommand>(), Of<Command>(), Of<LaterCommand>(), Of<Command>()));
        Assert.Equal(once, once.Merge(Of<LaterCommand>()));
    }

    [Fact]
    public void The_text_and_the_encoding_are_stable()
    {
        var layout = History(Of<WithEmail>(), Of<Customer>());
        Assert.Equal(
            """
            value: Customer
            record Customer
              string Name
              Tier Tier
              int Credit
              int Points
              string? Email (default 0x00) (removed)
            enum Tier
              Basic = 0
              Gold = 1

            """.ReplaceLineEndings("\n"),
            layout.ToString());
        Assert.Equal(
            "0103" + "00000001" + "0576616c7565020000" + "05000001" + "00030000" + "0303696e742000",
            Convert.ToHexStringLower(Of<int?>().Encoded.Span));
    }

    [Fact, Slow]
    public void Mutated_encodings_are_refused_or_harmless()
    {
        Layout[] seeds = [History(Of<LaterCommand>(), Of<Command>()), Of<Everything>(), Of<Collections>(), Of<Tree>(), Of<MoreRights>(), Of<Fixed>()];
        var (random, decoded) = (new Random(47), 0);
        for (var round = 0; round < 20_000; round++)
        {
            var seed = seeds[round % seeds.Length];
            var bytes = seed.Encoded.ToArray();
            for (var changes = random.Next(3); changes > 0; changes--)
                bytes[random.Next(bytes.Length)] = (byte)random.Next(random.Next(2) == 0 ? 16 : 256);
            if (Layout.Decode(random.Next(10) == 0 ? bytes.AsSpan(0, random.Next(bytes.Length)) : bytes) is not { } layout)
                continue;
            decoded++;
            Assert.Equal(bytes, layout.Encoded.ToArray());
            _ = layout.ToString();
            _ = layout.FindConflict(seed);
            if (seed.FindConflict(layout) is null)
                Assert.NotNull(Layout.Decode(seed.Merge(layout).Encoded.Span));
        }

        Assert.InRange(decoded, 5_000, 19_000);
    }

    [Fact]
    public void Long_cycles_of_types_take_bounded_work_and_no_stack()
    {
        Assert.Contains("too complex", Cycle(5000).FindConflict(Cycle(4999)), StringComparison.Ordinal);
        Assert.Null(Layout.Decode(Cycle(20_000).Encoded.Span));

        static Layout Cycle(int length) => new(
        [
            new(NodeKind.Roles, "", [new("value", 1)]),
            .. Enumerable.Range(1, length).Select(i => new LayoutNode(NodeKind.Sequence, "", ImmutableArray.Create(new LayoutMember("", (i % length) + 1)))),
        ]);
    }

    private static Layout Of<T>(LayoutUse use = LayoutUse.Value) =>
        Layout.Decode(Layout.Create(("value", use, Serializer.GetConverter<T>())).Encoded.Span)!;

    /// <summary>Returns the layout that is recorded after these releases have run in order.</summary>
    private static Layout History(params Layout[] releases) => releases.Aggregate(static (recorded, next) =>
    {
        Assert.Null(next.FindConflict(recorded));
        return next.Merge(recorded);
    });

    private static void Compatible<TOne, TOther>() => History(Of<TOne>(), Of<TOther>(), Of<TOne>(), Of<TOther>());

    private static void Refused<TOne, TOther>(params string[] parts)
    {
        foreach (var conflict in (string?[])[Of<TOne>().FindConflict(Of<TOther>()), Of<TOther>().FindConflict(Of<TOne>())])
            Assert.All(parts, part => Assert.Contains(part, conflict, StringComparison.Ordinal));
    }
}
