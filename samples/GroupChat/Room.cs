using Mosaik;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace GroupChat;

/// <summary>
/// A room as one of its participants sees it.
/// </summary>
/// <remarks>
/// Two users who open a room before their nodes have met each create their own copy of it. The copies are merged when the nodes
/// meet, but Rust members do not merge their changes. This class therefore adds its user to the list whenever the entry is missing.
/// </remarks>
internal sealed class Room(Network network, UserInfo me) : IAsyncDisposable
{
    private static readonly TimeSpan LongestGoodbye = TimeSpan.FromSeconds(4); // less than the ShutdownTimeout of the node

    private readonly string _key = network.Local.Id.ToString();
    private readonly Map<string, UserInfo> _users = network.Collections.Map<string, UserInfo>("mosaik.example.group-chat.users");
    private readonly Vec<Message> _messages = network.Collections.Vec<Message>("mosaik.example.group-chat.messages");

    /// <summary>Each room is a separate network, so that its members receive nothing from other rooms.</summary>
    public static NetworkId IdOf(string room) => (NetworkId)UniqueId.From("mosaik.example.group-chat").Derive(room);

    /// <summary>Runs the chat until the input ends or the token is canceled, and then leaves the room.</summary>
    public async Task RunAsync(CancellationToken end)
    {
        Console.WriteLine("* entering the room");
        await _users.When.Online().WaitAsync(end);
        await _messages.When.Online().WaitAsync(end);
        try
        {
            await EnterAsync(end);
            using var over = CancellationTokenSource.CreateLinkedTokenSource(end);
            var all = new[] { ShowPeopleAsync(over.Token), ShowMessagesAsync(over.Token), TalkAsync(over.Token) };
            await Task.WhenAny(all);
            await over.CancelAsync();
            await Task.WhenAll(all); // rethrows any failure
        }
        catch (OperationCanceledException)
        {
            // The input has ended, or the program is shutting down.
        }
        finally
        {
            await LeaveAsync();
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _messages.DisposeAsync();
        await _users.DisposeAsync();
    }

    private Task EnterAsync(CancellationToken end) => RepeatAsync(() => _users.SetAsync(_key, me, end), end);

    private async Task LeaveAsync()
    {
        using var limit = new CancellationTokenSource(LongestGoodbye);
        try
        {
            await RepeatAsync(() => _users.RemoveAsync(_key, limit.Token), limit.Token);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException)
        {
            Console.WriteLine("* the room is not responding, so your name remains in its user list");
        }
    }

    /// <summary>Retries an idempotent write until it succeeds.</summary>
    private async Task RepeatAsync(Func<ValueTask<Revision>> write, CancellationToken end)
    {
        while (true)
        {
            try
            {
                await _users.When.Online().WaitAsync(end);
                await write();
                return;
            }
            catch (CollectionOfflineException)
            {
                // The leader has failed. Retry with its successor.
            }
        }
    }

    private async Task ShowPeopleAsync(CancellationToken end)
    {
        await foreach (var update in _users.WatchAsync(end))
        {
            if (!update.Snapshot.ContainsKey(_key))
                await EnterAsync(end);
            if (update.IsInitial)
            {
                Console.WriteLine($"* here: {string.Join(", ", update.Snapshot.Values.Select(static user => Text.Of(user)).Order(StringComparer.Ordinal))}");
                continue;
            }

            foreach (var (_, before, now) in update.Changes.Where(change => change.Key != _key))
            {
                if (before.Value is { } old && old != now.Value)
                    Console.WriteLine($"* {Text.Of(old)} left");
                if (now.Value is { } user && user != before.Value)
                    Console.WriteLine($"* {Text.Of(user)} joined");
            }
        }
    }

    private async Task ShowMessagesAsync(CancellationToken end)
    {
        var shown = 0;
        await foreach (var update in _messages.WatchAsync(end))
        {
            var first = update.FirstChangedIndex ?? update.Snapshot.Count;
            if (first < shown)
                Console.WriteLine("* the room has merged after a network partition; the merged history follows");
            foreach (var message in update.Snapshot.Skip(first))
                Console.WriteLine(Text.Of(message));
            shown = update.Snapshot.Count;
        }
    }

    private async Task TalkAsync(CancellationToken end)
    {
        while (await Task.Run(Console.ReadLine, end).WaitAsync(end) is { } line)
        {
            Text.EraseTyped();
            if (line.Length > 0)
                await SayAsync(new Message(me.Nickname, me.Color, line), end);
        }
    }

    /// <summary>Writes a line without duplicating it. After a leader failure, it checks the history before it retries.</summary>
    private async Task SayAsync(Message message, CancellationToken end)
    {
        await _messages.When.Online().WaitAsync(end);
        var before = _messages.Count;
        while (!_messages.Skip(before).Contains(message))
        {
            try
            {
                await _messages.PushBackAsync(message, end);
                return;
            }
            catch (CollectionOfflineException)
            {
                await _messages.When.Online().WaitAsync(end);
            }
        }
    }
}
