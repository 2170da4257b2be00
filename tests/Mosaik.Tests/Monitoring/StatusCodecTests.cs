using Mosaik.Groups;
using Mosaik.Monitoring;
using Mosaik.Monitoring.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Monitoring;

/// <summary>Status reports round-trip, and malformed reports are handled safely.</summary>
public sealed class StatusCodecTests
{
    private static readonly PeerId Peer = SecretKey.FromText("watched").PeerId;

    private static NodeFigures Example { get; } = new()
    {
        Peer = Peer,
        Uptime = TimeSpan.FromMilliseconds(12_345),
        Version = "1.2.3",
        Streams =
        [
            new StreamFigures { Id = "a", Datum = "Order", IsProducer = true, Connected = 3, Datums = long.MaxValue, Bytes = 17, Missed = 4 },
            new StreamFigures { Id = "b" },
        ],
        Groups =
        [
            new GroupFigures
            {
                Id = "g", Machine = "Stock", Role = GroupRole.Voter, IsOnline = true, Leader = Peer, Committed = new LogIndex(7),
                LogEnd = new LogIndex(9), Bonds = 2,
            },
            new GroupFigures { Id = "c", Machine = "map<String, Int32>", Store = "prices", Items = 12 },
        ],
        Omitted = 1,
    };

    [Fact]
    public void A_report_round_trips()
    {
        Assert.True(StatusCodec.TryDecode(StatusCodec.Encode(Example), Peer, out var read));
        Assert.Equal((Example.Uptime, Example.Version, Example.Omitted), (read.Uptime, read.Version, read.Omitted));
        Assert.Equal(Example.Streams, read.Streams);
        Assert.Equal(Example.Groups, read.Groups);
    }

    [Fact]
    public void Bonds_are_appended_to_the_report_and_stay_bounded_when_corrupted()
    {
        var other = SecretKey.FromText("other").PeerId;
        var bytes = StatusCodec.Encode(Example with { Bonds = new Dictionary<GroupId, IReadOnlyList<PeerId>> { ["g"] = [Peer, other], ["c"] = [other] } });
        Assert.True(bytes.AsSpan().StartsWith(StatusCodec.Encode(Example)));
        Assert.True(StatusCodec.TryDecode(bytes, Peer, out var read));
        Assert.Equal([Peer, other, other], [.. read.Bonds["g"], .. read.Bonds["c"]]);
        Assert.False(StatusCodec.TryDecode([.. bytes[..^1], 2], Peer, out _));
        foreach (var damaged in Mutator.Mutate(bytes, 20_000, seed: 6))
            Assert.True(!StatusCodec.TryDecode(damaged, Peer, out read) || read.Bonds.Values.Sum(b => b.Count) <= damaged.Length);
    }

    [Fact]
    public void Voters_and_disks_are_appended_compatibly_and_tolerate_corruption()
    {
        GroupFigures[] groups =
        [
            Example.Groups[0] with { Persistence = new PersistenceStatus([Peer], new DiskTotals(4096, 3, TimeSpan.FromMicroseconds(900))) },
            Example.Groups[1] with { MissingVoters = "2 of 3 voters have lost their memory, so the group cannot go on by itself" },
        ];
        var bytes = StatusCodec.Encode(Example with { Groups = groups });
        Assert.True(bytes.AsSpan().StartsWith(StatusCodec.Encode(Example)));
        Assert.True(StatusCodec.TryDecode(bytes, Peer, out var read));
        Assert.Equal(groups, read.Groups);
        foreach (var damaged in Mutator.Mutate(bytes, 20_000, seed: 7))
            Assert.True(!StatusCodec.TryDecode(damaged, Peer, out read) || read.Groups.All(g => g.MissingVoters?.Any(char.IsControl) != true));
    }

    [Fact]
    public void A_later_version_may_add_to_it()
    {
        Assert.True(StatusCodec.TryDecode([.. StatusCodec.Encode(Example), 1, 2, 3], Peer, out var read));
        Assert.Equal(Example.Groups, read.Groups);
    }

    [Fact]
    public void An_oversized_report_is_truncated_and_counts_the_omitted_items()
    {
        var full = new NodeFigures
        {
            Peer = Peer,
            Uptime = TimeSpan.Zero,
            Streams = [.. Enumerable.Range(0, 5000).Select(i => new StreamFigures { Id = $"{i}", Datum = new string('x', 500) })],
            Groups = [.. Enumerable.Range(0, 5000).Select(i => new GroupFigures { Id = $"{i}", Machine = new string('x', 500), Store = "s", Leader = Peer })],
        };
        var bytes = StatusCodec.Encode(full);
        Assert.InRange(bytes.Length, 1, 256 * 1024);
        Assert.True(StatusCodec.TryDecode(bytes, Peer, out var read));
        Assert.Equal(10_000, read.Streams.Count + read.Groups.Count + read.Omitted);
    }

    [Theory]
    [InlineData("\e[2J\e[31mred", "?[2J?[31mred")]
    [InlineData("a\nb\u202e", "a?b?")]
    [InlineData("Größe<Ä>", "Größe<Ä>")]
    public void Control_characters_in_a_name_are_replaced(string sent, string shown)
    {
        var bytes = StatusCodec.Encode(Example with { Streams = [new StreamFigures { Id = "a", Datum = sent }] });
        Assert.True(StatusCodec.TryDecode(bytes, Peer, out var read));
        Assert.Equal(shown, read.Streams[0].Datum);
    }

    [Fact]
    public void Damaged_bytes_are_refused_or_read_as_something_bounded()
    {
        var image = StatusCodec.Encode(Example);
        var refused = 0;
        foreach (var bytes in Mutator.Mutate(image, 20_000, seed: 5))
        {
            if (!StatusCodec.TryDecode(bytes, Peer, out var read))
                refused++;
            else
                Assert.InRange(read.Streams.Count + read.Groups.Count, 0, bytes.Length);
        }

        Assert.True(refused > 1000, $"only {refused} were refused");
        for (var length = 0; length < image.Length; length++)
            Assert.False(StatusCodec.TryDecode(image.AsSpan(0, length), Peer, out _));
    }
}
