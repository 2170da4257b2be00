using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Fork points, and the encodings that merging uses.</summary>
public sealed class CausalHistoryTests
{
    private static readonly PeerId Member = SecretKey.FromText("member").PeerId;

    [Fact]
    public void The_fork_point_is_found_within_the_last_256_terms()
    {
        var (random, found) = (new Random(1), 0);
        for (var run = 0; run < 500; run++)
        {
            var (common, term) = (CausalHistory.FromFirstEntry(LogCursor.Zero), 0UL);
            Grow(common, random.Next(300), mayContinue: false);
            var (one, other) = (common.ExtendTo(common.Terms.Last), common.ExtendTo(common.Terms.Last));
            var most = Math.Max(Grow(one, random.Next(300), mayContinue: true), Grow(other, random.Next(300), mayContinue: false));
            var shared = one.Terms.FindLastCommonEntry(CausalHistory.Read(other.Encode().Span)!.Terms);
            Assert.Equal(most < 256 ? common.Terms.Last : null, shared);
            Assert.Equal(shared, other.Terms.FindLastCommonEntry(one.Terms));
            found += shared is null ? 0 : 1;

            int Grow(CausalHistory history, int terms, bool mayContinue)
            {
                if (mayContinue && !history.Terms.Last.Term.IsZero)
                    history.Terms.Advance(new LogCursor(history.Terms.Last.Term, new LogIndex(history.Terms.Last.Index.Value + (ulong)random.Next(5))));
                for (var i = 0; i < terms; i++)
                    history.Terms.Advance(new LogCursor(new Term(++term), new LogIndex(history.Terms.Last.Index.Value + 1 + (ulong)random.Next(5))));
                return terms;
            }
        }

        Assert.InRange(found, 100, 499);
    }

    [Theory]
    [InlineData(7, 30, "(0,0) (1,10) (7,30)", true), InlineData(7, 12, "(0,0) (1,10) (7,12)", false), InlineData(1, 4, "(0,0) (1,4)", false)]
    [InlineData(8, 30, "(8,30)", false), InlineData(7, 10, "(7,10)", false)]
    public void One_remote_entry_implies_the_earlier_terms_and_the_merges_before_the_fork_point(
        ulong term, ulong index, string ends, bool hasMerged)
    {
        var (own, entries) = (CausalHistory.FromFirstEntry(LogCursor.Zero), new VersionVector(new EntryId(5, 300)));
        own.Terms.Advance(new LogCursor(Term.One, new LogIndex(10)));
        own.Terms.Advance(new LogCursor(new Term(7), new LogIndex(20)));
        own.OnMarker(new MergeMarker(MergeMarkerKind.Done, Member, entries), 15);

        var theirs = CausalHistory.Read(own.InferFrom(new LogCursor(new Term(term), new LogIndex(index))).Encode().Span)!;
        Assert.Equal((ends, hasMerged), (string.Join(' ', theirs.Terms.TermEnds), theirs.MergedEntries.Covers(entries)));
    }

    [Fact]
    public void A_lost_member_is_assumed_to_have_entries_up_to_its_last_contact_and_those_it_sent_as_leader()
    {
        var (recent, other) = (new LogTimeline(), SecretKey.FromText("other").PeerId);
        for (var i = 1; i <= 500; i++)
            recent.Record(TimeSpan.FromMilliseconds(10 * i), new LogCursor(Term.One, new LogIndex((ulong)i)), i <= 333 ? other : null);
        Assert.Equal<ulong?>([null, 179, 333, 379], [LastWith(Member, 0.1), LastWith(Member, 2), LastWith(other, 2), LastWith(other, 4)]);

        // Once old records are evicted, the oldest retained entry is returned, although it may be too late.
        for (var i = 501; i <= 1000; i++)
            recent.Record(TimeSpan.FromSeconds(i), new LogCursor(Term.One, new LogIndex((ulong)i)), null);
        Assert.Equal(745UL, LastWith(Member, 2));

        ulong? LastWith(PeerId member, double heardAt) => recent.EstimateLastReplicatedEntry(member, TimeSpan.FromSeconds(heardAt))?.Index.Value;
    }

    [Theory]
    [InlineData("Map<string, ulong>"), InlineData("Vec<ulong>"), InlineData("Set<ulong>"), InlineData("Cell<string>"), InlineData("Once<string>")]
    [InlineData("PriorityQueue<ulong, string, ulong>")]
    public void A_marker_is_a_no_op_snapshot_request_whose_trailing_data_is_optional(string type)
    {
        var (core, entries) = (CollectionVectors.CoreOf(type), new VersionVector(new EntryId(7, 300)));
        var command = new MergeMarker(MergeMarkerKind.Done, Member, entries).Encode(core);
        var request = core.Apply(command)!.Value;
        Assert.Equal((0, 1970), (core.FreezeItems().Count, request.RequestedAt.Year));
        Assert.Equal([0x17, 1, 7, 0xAC, 0x02], command[^5..]);
        Assert.Equal((MergeMarkerKind.Done, Member, 300UL), MergeMarker.FromSnapshotRequest(request, command) is { } m ? (m.Kind, m.Sender, m.Entries[7]) : default);
        Assert.True(MergeMarker.FromSnapshotRequest(request, core.Encode(request))!.Entries.IsEmpty);
        Assert.Null(MergeMarker.FromSnapshotRequest(new SnapshotRequest(Member, DateTimeOffset.UnixEpoch.AddYears(55)), command));
    }

    [Fact]
    public void Versions_and_entries_round_trip_and_tolerate_corruption()
    {
        var (core, random, anchor) = (CollectionVectors.CoreOf("Set<ulong>"), new Random(3), new LogCursor(new Term(9), new LogIndex(12)));
        var marker = new MergeMarker(MergeMarkerKind.Versions, Member, new()) { Versions = [new KeyVersion(0x0102, [new(7, 300), new(9, 1)])] };
        var command = marker.Encode(core);
        var request = core.Apply(command)!.Value;
        Assert.Equal([0x19, 1, 2, 1, 0, 0, 0, 0, 0, 0, 2, 7, 0xAC, 0x02, 9, 1], command[^16..]);
        Assert.Equal(marker.Versions[0].Writes, Assert.Single(MergeMarker.FromSnapshotRequest(request, command)!.Versions).Writes);
        var suffix = new LogSuffix(10, [new LogEntry(new Term(7), new byte[] { 1, 1, 5 }), new LogEntry(anchor.Term, new byte[] { 0 })]).Encode().ToArray();
        Assert.Equal([2, 7, 3, 1, 1, 5, 9, 1, 0], suffix);
        Assert.Equal((10UL, 2), LogSuffix.Read(suffix, anchor) is { } read ? (read.ForkIndex, read.Entries.Count) : default);
        suffix = (LogSuffix.Read(suffix, anchor)! with { UndoCommands = [[1, 1, 6]] }).Encode().ToArray();
        Assert.Equal([2, 7, 3, 1, 1, 5, 9, 1, 0, 1, 3, 1, 1, 6], suffix);
        Assert.Equal([1, 1, 6], Assert.Single(LogSuffix.Read(suffix, anchor)!.UndoCommands!));
        Assert.Null(LogSuffix.Read(suffix.AsSpan(..^1), anchor));
        Assert.False(new LogSuffix(0, []) { UndoCommands = [[1]] }.IsWellFormed(core));
        Assert.Null(LogSuffix.Read(suffix, new LogCursor(anchor.Term, LogIndex.One)));
        for (var i = 0; i < 100_000; i++)
        {
            var (changed, entries) = (command[..^random.Next(3)], suffix[..^random.Next(3)]);
            changed[^(1 + random.Next(14))] = entries[random.Next(entries.Length)] = (byte)random.Next(256);
            Assert.InRange(LogSuffix.Read(entries, anchor)?.ForkIndex ?? 0, 0UL, 11UL);
            if (i % 10 == 0)
                Assert.All(MergeMarker.FromSnapshotRequest(request, changed)!.Versions, v => Assert.InRange(v.Writes.Length, 1, KeyVersions.MaxTerms));
        }
    }

    [Fact]
    public void Corrupted_bytes_are_rejected_or_decode_to_an_encodable_value()
    {
        var (history, entries, random) = (CausalHistory.FromFirstEntry(LogCursor.Zero), new VersionVector(), new Random(2));
        for (var i = 1UL; i < 6; i++)
        {
            history.Terms.Advance(new LogCursor(new Term(i << 20), new LogIndex(i * 100)));
            entries = VersionVector.Union(entries, new(new EntryId(i, i * 1000)));
        }

        history.OnMarker(new MergeMarker(MergeMarkerKind.Done, Member, entries), 9);
        var writer = new PostcardWriter(new byte[PartitionSide.MaxLength]);
        new PartitionSide(3, [history.Terms.Last, LogCursor.Zero]).Write(ref writer);
        byte[][] originals = [history.Encode().ToArray(), writer.Written[1..].ToArray()];
        Assert.Equal([history.Terms.Last, LogCursor.Zero], PartitionSide.Read(originals[1])!.TermHistory);
        for (var i = 0; i < 200_000; i++)
        {
            var bytes = originals[i % 2][..^random.Next(2)];
            for (var changes = 1 + random.Next(3); changes > 0; changes--)
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            Assert.InRange(PartitionSide.Read(bytes)?.TermHistory.Count ?? 1, 1, PartitionSide.MaxTerms);
            if (CausalHistory.Read(bytes) is { } read && i % 50 == 0)
                Assert.Equal(read.Terms.Last, CausalHistory.Read(read.Encode().Span)!.Terms.Last);
        }
    }
}
