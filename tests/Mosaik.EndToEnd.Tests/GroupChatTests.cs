using GroupChat;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The group chat sample uses the same chat room as the Rust sample, and lists every user.</summary>
[Slow]
public sealed class GroupChatTests
{
    // From the golden data of collections (tests/vectors/collections.json), which was computed by Rust.
    private const string Lobby = "877442de48f7be078d296b2cd6fbb650ad0c9fc057972139bd32e0acef0970af";
    private const string UsersGroup = "716eaf7ee70c636e76f2f192f3ba9b8397a99e963bbdf2443c11c9841f8b0af0";
    private const string MessagesGroup = "a17f4d65cb498fb4062e9f6c9cc28c82a66980b45b6ae386f1d2e79b9a1a9931";

    [Fact]
    public async Task Two_separate_rooms_merge_and_list_every_user()
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);

        // Ann and Bob start at the same time without knowing each other, so each creates a separate room.
        await using var ann = ToolProcess.Sample("GroupChat", "-n", "ann");
        await using var bob = ToolProcess.Sample("GroupChat", "-n", "bob", "-c", "36");
        await WaitForLineAsync(ann, "* here: ann");
        await WaitForLineAsync(bob, "* here: bob");

        // The test joins Ann's room as Dora. The group ids must match those of the Rust sample.
        await using var network = await ConnectToAsync(ann);
        await using var users = network.Collections.Map<string, UserInfo>("mosaik.example.group-chat.users");
        await using var messages = network.Collections.Vec<Message>("mosaik.example.group-chat.messages");
        Assert.Equal((UsersGroup, MessagesGroup), (users.GroupId.ToString(), messages.GroupId.ToString()));
        await WaitForUserAsync(users, AddressOf(ann).Id, new UserInfo("ann", 32), timeout.Token);
        foreach (var color in (byte[])[31, 32, 33])
            await AddUserAsync(users, network.Local.Id, new UserInfo("dora", color));
        await WaitForLineAsync(ann, "* dora joined");
        await ann.WriteLineAsync("a line with\a a bell");
        await WaitForLineAsync(ann, "ann: a line with  a bell");

        // Another node connects Ann and Bob. Bob's user entry is lost when the two rooms merge, and he adds it again.
        await using var host = await ConnectToAsync(ann, bob);
        await WaitForUserAsync(users, AddressOf(bob).Id, new UserInfo("bob", 36), timeout.Token);
        await WaitForLineAsync(ann, "* bob joined");
        await WaitForLineAsync(bob, "* dora joined");
        await WaitForLineAsync(bob, "ann: a line with  a bell");

        // Carl joins late, receives the history, and leaves gracefully.
        await using var carl = ToolProcess.Sample(
            "GroupChat", "--nickname", "carl", "--metrics", "127.0.0.1:0", "--peer", AddressOf(bob).ToString());
        await WaitForLineAsync(carl, "ann: a line with  a bell");
        await WaitForLineAsync(ann, "* carl joined");
        carl.Interrupt();
        Assert.True(await carl.ExitAsync() == 0, carl.Errors);
        await WaitForLineAsync(ann, "* carl left");
        await bob.FeedTextAsync("bye\n");
        Assert.True(await bob.ExitAsync() == 0, bob.Errors);
        await WaitForLineAsync(ann, "bob: bye");
        await WaitForLineAsync(ann, "* bob left");
        await foreach (var update in messages.WatchAsync(timeout.Token))
        {
            if (update.Snapshot.Count == 2)
                break;
        }

        Assert.Equal([new Message("ann", 32, "a line with\a a bell"), new Message("bob", 36, "bye")], messages);
    }

    /// <summary>Adds a user, and retries if a busy machine causes a leader election.</summary>
    private static async Task AddUserAsync(Map<string, UserInfo> users, PeerId id, UserInfo user)
    {
        while (true)
        {
            try
            {
                await users.When.Online();
                await users.SetAsync(id.ToString(), user);
                return;
            }
            catch (CollectionOfflineException)
            {
                // The write is idempotent.
            }
        }
    }

    private static async Task WaitForUserAsync(Map<string, UserInfo> users, PeerId id, UserInfo user, CancellationToken timeout)
    {
        await foreach (var update in users.WatchAsync(timeout))
        {
            if (update.Snapshot.TryGetValue(id.ToString(), out var found) && found == user)
                return;
        }
    }

    /// <summary>Starts a node with these processes as its seed nodes.</summary>
    private static ValueTask<Network> ConnectToAsync(params ToolProcess[] chats) => ProtocolNode.StartAsync(
        Lobby, new NetworkOptions { Discovery = new DiscoveryOptions { BootstrapPeers = [.. chats.Select(AddressOf)] } });

    private static Task WaitForLineAsync(ToolProcess process, string line) =>
        process.OutputAsync(output => output.Split('\n').Contains(line), $"'{line}'");

    private static EndpointAddress AddressOf(ToolProcess chat) =>
        EndpointAddress.Parse(chat.Output.Split('\n')[0].Split("--peer ")[1]);
}
