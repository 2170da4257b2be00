using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>Common usage mistakes produce errors or warnings that explain the fix.</summary>
public sealed class MistakeTests : IDisposable
{
    private readonly CollectionWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose()
    {
        _world.Dispose();
        _log.Dispose();
    }

    [Fact]
    public void Keys_that_readers_can_change() => _world.Run(async () =>
    {
        var collections = (await _world.JoinAsync(_log)).Collections;
        await using var changing = collections.Map<ChangingKey, int>("m");
        await using var fixedKeys = collections.Set<FixedKey>("s");
        Assert.Contains("ChangingKey.Name is mutable", Warning(5006), StringComparison.Ordinal);
    });

    [Fact]
    public void Keys_with_floating_point() => _world.Run(async () =>
    {
        var collections = (await _world.JoinAsync(_log)).Collections;
        foreach (var open in (Func<object>[])[() => collections.Map<double, int>("m"), () => collections.Set<(int, float)>("s")])
        {
            var error = Assert.Throws<MosaikConfigurationException>(open);
            Assert.Contains("can serialize equal values differently", error.Message, StringComparison.Ordinal);
        }
    });

    [Fact]
    public void Types_that_cannot_be_sent_are_refused_as_streams_refuse_them() => _world.Run(async () =>
    {
        var node = await _world.JoinAsync();
        var ofStreams = Assert.Throws<NotSupportedException>(() => node.Streams.Produce<Unsendable>()).Message;
        var reason = ofStreams[..ofStreams.IndexOf(" For a stream, set", StringComparison.Ordinal)]; // this advice does not apply to collections
        Assert.Contains(nameof(Unsendable.Callback), reason, StringComparison.Ordinal);
        var collections = node.Collections;
        Func<object>[] kinds =
        [
            () => collections.Map<string, Unsendable>("a"), () => collections.Map<Unsendable, string>("a"),
            () => collections.Set<Unsendable>("a"), () => collections.Vec<Unsendable>("a"), () => collections.Register<Unsendable>("a"),
            () => collections.Cell<Unsendable>("a"), () => collections.Once<Unsendable>("a"),
            () => collections.PriorityQueue<int, string, Unsendable>("a"), () => collections.PriorityQueue<int, Unsendable, string>("a"),
            () => collections.PriorityQueue<Unsendable, string, string>("a"), () => collections.MapReader<string, Unsendable>("a"),
        ];
        foreach (var open in kinds.Concat(kinds)) // twice, because a failed type initializer would change the second message
            Assert.Equal(reason, Assert.Throws<NotSupportedException>(open).Message);
        await using var map = collections.Map<string, string>("a"); // the failed attempts left no state behind
    });

    [Fact]
    public void Two_programs_with_other_types_under_one_name() => _world.Run(async () =>
    {
        var other = await _world.JoinAsync();
        await using var prices = other.Collections.Map<string, long>("prices");
        await using var view = (await _world.JoinAsync(_log, other)).Collections.MapReader<string, int>("prices");
        await _world.OnlineAsync(prices);
        await _world.DelayAsync(20);
        var (_, level, text) = Assert.Single(_log.Lines, static line => line.Id == 4201);
        Assert.Equal(LogLevel.Error, level);
        Assert.Matches("as \"map of .*long\", but this node opens it as \"map of .*int\"", text);
        Assert.False(view.When.Online().IsMet);
    });

    [Fact]
    public void Readers_without_a_writer() => _world.Run(async () =>
    {
        var other = await _world.JoinAsync();
        await using var one = other.Collections.SetReader<string>("s");
        await using var two = (await _world.JoinAsync(_log, other)).Collections.SetReader<string>("s");
        await _world.DelayAsync(20);
        Assert.Contains("only readers are running, start a writer", Warning(5005), StringComparison.Ordinal);
    });

    [Fact]
    public void A_write_without_a_majority() => _world.Run(async () =>
    {
        var node = await _world.JoinAsync(_log);
        await using var map = node.Collections.Map<string, int>("m", new() { Safety = Safety.Majority(3) });
        await _world.DelayAsync(20);
        var error = await Assert.ThrowsAsync<CollectionOfflineException<KeyValuePair<string, int>>>(async () => await map.SetAsync("a", 1));
        Assert.Contains("wait for When.Online()", error.Message, StringComparison.Ordinal);
        Assert.Contains("Nothing was submitted, so it is safe to retry", error.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Reading_before_the_collection_is_online_warns() => _world.Run(async () =>
    {
        var other = await _world.JoinAsync();
        await using var map = other.Collections.Map<string, int>("m");
        await _world.OnlineAsync(map);
        await map.SetAsync("a", 1);
        await using var view = (await _world.JoinAsync(_log, other)).Collections.MapReader<string, int>("m");
        Assert.Equal(default, view.Revision);
        Assert.DoesNotContain(_log.Lines, static l => l.Id == 5003);
        Assert.Equal((0, 0), (view.Count, view.Count));
        Assert.Contains("Await When.Online()", Warning(5003), StringComparison.Ordinal);
        await _world.OnlineAsync(view);
        Assert.Single(view);
    });

    [Fact]
    public void Waiting_for_a_value_is_no_mistake() => _world.Run(async () =>
    {
        var other = await _world.JoinAsync();
        await using var writer = other.Collections.Once<string>("genesis");
        await _world.OnlineAsync(writer);
        await writer.WriteAsync("first");
        await using var reader = (await _world.JoinAsync(_log, other)).Collections.OnceReader<string>("genesis");
        Assert.Equal("first", await reader.WaitForValueAsync());
        Assert.DoesNotContain(_log.Lines, static l => l.Id == 5003);
    });

    [Fact]
    public void A_collection_that_was_online_logs_no_startup_warnings_when_it_goes_offline() => _world.Run(async () =>
    {
        var (node, other) = (await _world.JoinAsync(_log), await _world.JoinAsync());
        await _world.Nodes.DiscoverAsync(node, other);
        await using var view = node.Collections.MapReader<string, int>("m");
        await using (var writer = other.Collections.Map<string, int>("m"))
            await _world.OnlineAsync(writer, view);
        await _world.Nodes.WithinAsync(view.When.Offline().WaitAsync(), 30); // the only writer has left
        Assert.Empty(view);
        await _world.DelayAsync(20);
        Assert.DoesNotContain(_log.Lines, static l => l.Id is 5003 or 5004 or 5005);
    });

    [Fact]
    public void Taking_part_without_a_ticket() => _world.Run(async () =>
    {
        var options = new CollectionOptions { Tickets = [new Password()] };
        await using var map = (await _world.JoinAsync(_log)).Collections.Map<string, int>("m", options);
        await _world.DelayAsync(30);
        Assert.Contains("its tickets are not valid", Warning(4020), StringComparison.Ordinal);
        Assert.DoesNotContain(_log.Lines, static l => l.Id is 5004 or 5005);
    });

    private string Warning(int id)
    {
        var (_, level, text) = Assert.Single(_log.Lines, l => l.Id == id);
        Assert.Equal(LogLevel.Warning, level);
        return text;
    }

    private sealed record FixedKey(string Name);

    private sealed record Unsendable(Func<int> Callback);

    private sealed class Password : ITicketValidator
    {
        public TicketClass Class => "password";

        public UniqueId Signature => UniqueId.From("password");

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
        {
            expiration = Expiration.Never;
            return ticket.SequenceEqual("open sesame"u8);
        }
    }

    private sealed class ChangingKey
    {
        public string Name { get; set; } = "";
    }
}
