using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Discovery.Signatures;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>The node's own entry.</summary>
public sealed class LocalEntryTests
{
    private const long Now = 1_760_000_000_000;

    private static readonly SecretKey Key = TestEntries.Key(1);

    private static LocalEntry Make(params Tag[] tags) => new(Key, TestEntries.Network, Key.PeerId, [.. tags], Now);

    [Fact]
    public void The_first_version_is_now_now_with_the_configured_tags()
    {
        var local = Make("a", "b");
        Assert.Equal(new PeerVersion(Now, Now), local.LastSigned.Version);
        Assert.Equal(local.LastSigned.Version, local.HighWaterMark);
        Assert.Equal(2, local.Entry.Tags.Count);
    }

    [Fact]
    public void A_change_that_changes_nothing_signs_nothing()
    {
        var local = Make("a");
        var notified = 0;
        local.Changed = () => notified++;
        var before = local.LastSigned;
        Assert.False(local.Change(e => e.AddTags(default, "a")));
        Assert.False(local.Change(e => e.RemoveTags(default, "b")));
        Assert.False(local.Change(e => e.WithAddress(e.Address, default)));
        Assert.Same(before, local.Sign(Now + 5));
        Assert.Equal(0, notified);
    }

    [Fact]
    public void Changes_before_a_signature_cost_one_version()
    {
        var local = Make();
        for (var i = 0; i < 10; i++)
            Assert.True(local.Change(e => e.AddStreams(default, $"stream {i}")));
        Assert.Equal(10, local.Entry.Streams.Count); // visible at once
        var signed = local.Sign(Now + 3);
        Assert.Equal(new PeerVersion(Now, Now + 4), signed.Version);
        Assert.Equal(10, signed.Entry.Streams.Count);
        Assert.Same(signed, local.Sign(Now + 9));
    }

    [Fact]
    public void A_change_undone_before_signing_creates_no_version()
    {
        var local = Make();
        var before = local.LastSigned;
        Assert.True(local.Change(e => e.AddTags(default, "a")));
        Assert.True(local.Change(e => e.RemoveTags(default, "a")));
        Assert.Same(before, local.Sign(Now + 5));
    }

    [Fact]
    public void Versions_signed_in_one_millisecond_differ()
    {
        var local = Make();
        PeerVersion[] versions = [.. Enumerable.Range(0, 5).Select(_ => local.RenewVersion(Now).Version)];
        Assert.Equal(Enumerable.Range(1, 5).Select(i => new PeerVersion(Now, Now + i)), versions);
    }

    [Fact]
    public void Versions_grow_although_the_clock_is_set_back()
    {
        var local = Make();
        var before = local.RenewVersion(Now + 50_000).Version;
        var after = local.RenewVersion(Now - 1_000_000).Version;
        Assert.True(after.IsNewerThan(before));
    }

    [Fact]
    public void Answers_and_departures_use_up_versions_that_are_not_stored()
    {
        var local = Make();
        var answer = local.SignForPingResponse(Now);
        Assert.True(answer.Version.IsNewerThan(local.LastSigned.Version));
        Assert.Equal(answer.Version, local.HighWaterMark);
        local.Change(e => e.AddTags(default, "a"));
        var published = local.Sign(Now);
        Assert.True(published.Version.IsNewerThan(answer.Version));
        var departure = local.SignDeparture(DateTimeOffset.FromUnixTimeMilliseconds(Now));
        Assert.True(departure.LastVersion.IsNewerThan(published.Version));
        Assert.True(departure.Verify(SignatureVerifier.Shared));
    }

    [Fact]
    public void An_answer_contains_changes_that_were_not_signed_yet()
    {
        var local = Make();
        local.Change(e => e.AddTags(default, "a"));
        Assert.Single(local.SignForPingResponse(Now).Entry.Tags);
        Assert.True(local.Sign(Now).Version == local.HighWaterMark);
    }

    [Fact]
    public void A_later_version_of_the_local_id_is_superseded()
    {
        var local = Make("a");
        var foreign = new PeerVersion(Now + 5000, Now + 90_000);
        var signed = local.Supersede(foreign, Now + 10);
        Assert.Equal(new PeerVersion(Now + 5001, Now + 10), signed.Version); // the update time is current, so peers accept it
        Assert.Equal(signed.Version, local.HighWaterMark);
        Assert.Single(signed.Entry.Tags);
        Assert.Same(signed, local.Supersede(foreign, Now + 10)); // already superseded
        Assert.Equal(new PeerVersion(Now + 5001, Now + 12), local.RenewVersion(Now + 11).Version);
    }

    [Fact]
    public void A_clock_jump_starts_a_new_run()
    {
        var local = Make("a");
        var signed = local.ResetVersionAfterClockJump(Now + 60_000);
        Assert.Equal(new PeerVersion(Now + 60_000, Now + 60_000), signed.Version);
        Assert.Single(signed.Entry.Tags);
        var later = local.ResetVersionAfterClockJump(Now + 10);
        Assert.Equal(new PeerVersion(Now + 60_001, Now + 10), later.Version);
        Assert.True(later.Version.IsNewerThan(signed.Version));
    }

    [Fact]
    public void Its_own_versions_are_known_and_others_are_not()
    {
        var local = Make();
        var first = local.HighWaterMark;
        var second = local.ResetVersionAfterClockJump(Now + 60_000).Version;
        Assert.True(local.IsOwnVersion(first));
        Assert.True(local.IsOwnVersion(second));
        Assert.False(local.IsOwnVersion(second with { Update = second.Update + 1 })); // not signed yet
        Assert.False(local.IsOwnVersion(first with { Start = first.Start - 1 })); // of another process
    }

    [Fact]
    public void Tickets_have_limits()
    {
        var local = Make();
        for (var i = 0; i < LocalEntry.MaxTickets; i++)
            Assert.True(local.Change(e => e.AddTicket(default, new Ticket("c", [(byte)i]))));
        Assert.Throws<TicketLimitException>(() => local.Change(e => e.AddTicket(default, new Ticket("c", [99]))));
        Assert.Equal(LocalEntry.MaxTickets, local.Entry.Tickets.Count);
        Assert.True(local.Change(e => e.RemoveTicketsOf(default, "c")));
        var large = new byte[LocalEntry.MaxTicketBytes];
        Assert.True(local.Change(e => e.AddTicket(default, new Ticket("c", large))));
        Assert.Throws<TicketLimitException>(() => local.Change(e => e.AddTicket(default, new Ticket("d", [1]))));
    }

    [Fact]
    public async Task No_concurrent_change_is_lost()
    {
        var local = Make();
        await Task.WhenAll(Enumerable.Range(0, 8).Select(worker => Task.Run(() =>
        {
            for (var i = 0; i < 25; i++)
            {
                local.Change(e => e.AddTags(default, $"{worker}/{i}"));
                if (i % 5 == 0)
                    local.SignForPingResponse(Now);
                if (i % 7 == 0)
                    local.Sign(Now);
            }
        })));
        var signed = local.Sign(Now);
        Assert.Equal(200, signed.Entry.Tags.Count);
        Assert.Equal(signed.Version, local.HighWaterMark);
        Assert.True(SignedPeerEntry.TryDecode(signed.Bytes.Span, out _));
    }
}
