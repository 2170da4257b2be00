using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

public sealed class EntryLayoutTests
{
    // Signed by a node of Rust mosaik 0.4.2 in the network "my-app" that serves the function "pricing.quote".
    private const string RustEntry =
        "05302e342e32e03989181c8f0a8f6d7dd41c2780886a44dce46ee9419d91d2c2b99851afd811a2fcbe84d968ceffbe84d968"
        + "3d66d0dab1454a5a63a58044c62acd974154877a652e2cca60b2d208bdb903ea030016687474703a2f2f3132372e302e302e"
        + "313a333334302f01007f000001a11f010100000000000000000000000000000001c28f020000018622c6b33528e15ce235b3"
        + "07aa4f8c08cec1875021096bedcf880de03efaae0c0000015adb8ecf6567b134a51333324d368e50a84a4bbc0a4dbe2c54ff"
        + "2855a69737f6be1f0ba0bd130e9e604f5487c93cc226f3d5de6854ca4d24578122af5f2005";

    private static readonly UniqueId Quote = UniqueId.Hash("pricing.quote"u8);
    private static readonly DateTimeOffset Now = DateTimeOffset.UnixEpoch;

    [Fact]
    public void An_entry_of_Rust_0_4_is_read_and_written_byte_for_byte()
    {
        var entry = ReadRustEntry();
        Assert.Equal("0.4.2", entry.ProtocolVersion);
        Assert.Equal(Quote, Assert.Single(entry.Functions));
        Assert.Empty(entry.Groups);
        var written = PeerEntry.Create("my-app", entry.Address, entry.Version).AddFunction(Now, Quote);
        Assert.Equal(entry, written.WithLayout(EntryLayout.V04).WithVersion(entry.Version));
    }

    [Theory]
    [InlineData(EntryLayout.V03, EntryLayout.V04)]
    [InlineData(EntryLayout.V04, EntryLayout.V03)]
    public void Both_layouts_hold_the_same_content(EntryLayout first, EntryLayout second)
    {
        var other = UniqueId.Hash("other"u8);
        var entry = ReadRustEntry().WithLayout(first).AddTags(Now, "tag").AddGroups(Now, (GroupId)other).AddFunction(Now, other)
            .AddStreams(Now, "stream").AddTicket(Now, Descriptions.CreateTicket("name", "text"));
        var converted = entry.WithLayout(second);
        Assert.True(converted.HasFunction(Quote) && converted.HasFunction(other));
        Assert.Equal((GroupId)other, Assert.Single(converted.Groups));
        Assert.Equal("text", converted.Description("name"));
        Assert.Equal(entry, converted.WithLayout(first));

        var emptied = converted.RemoveFunction(Now, Quote).RemoveFunction(Now, other);
        Assert.Empty(emptied.Functions);
        Assert.Single(emptied.Tickets);
    }

    [Theory]
    [InlineData(33)]
    [InlineData(64)] // the same id twice
    public void A_malformed_function_ticket_lists_nothing(int length) =>
        Assert.Empty(ReadRustEntry().WithLayout(EntryLayout.V03).ReplaceTicket(Now, new Ticket(Descriptions.FunctionsClass, new byte[length])).Functions);

    private static PeerEntry ReadRustEntry()
    {
        Assert.True(SignedPeerEntry.TryDecode(Convert.FromHexString(RustEntry), out var signed));
        return signed.Entry;
    }
}
