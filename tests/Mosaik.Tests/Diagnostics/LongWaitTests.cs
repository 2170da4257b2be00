using Microsoft.Extensions.Logging;
using Mosaik.Functions;
using Mosaik.Testing;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Groups.Book;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Diagnostics;

/// <summary>Every kind of wait logs its reason after 10 s, and only a wait for something that is missing is a warning.</summary>
public sealed class LongWaitTests : IDisposable
{
    private readonly SimulatedWorld _world = new(1);
    private readonly ListLogger _log = new();

    private IEnumerable<(int Id, LogLevel Level, string Text)> Reports => _log.Lines.Where(static line => line.Id is 1070 or 3903 or 5004 or 5005);

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData("group", 1070, LogLevel.Warning, "1 of the 3 voters needed")]
    [InlineData("map", 5004, LogLevel.Warning, "1 of the 3 voters needed")]
    [InlineData("online", 1070, LogLevel.Warning, "0 connected consumers")]
    [InlineData("subscribers", 1070, LogLevel.Warning, "requires at least 2")]
    [InlineData("write", 3903, LogLevel.Warning, "0 connected consumers")]
    [InlineData("call", 1070, LogLevel.Warning, "No handler has accepted a call")]
    [InlineData("read", 1070, LogLevel.Information, "No known peer produces the stream")]
    public void Concurrent_waits_log_their_reason_once(string kind, int id, LogLevel level, string reason) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("house", new NetworkOptions { Replicas = 3, LoggerFactory = _log });
        var wait = CreateWait(node, kind);
        Task[] waits = [wait(), wait()];
        await _world.DelayAsync(TimeSpan.FromSeconds(9));
        Assert.Empty(Reports);
        await _world.DelayAsync(TimeSpan.FromSeconds(3));
        Assert.DoesNotContain(waits, static task => task.IsCompleted);
        Assert.Single(Reports);
        await _world.DelayAsync(TimeSpan.FromMinutes(2));
        var report = Assert.Single(Reports);
        Assert.Equal((id, level), (report.Id, report.Level));
        Assert.Contains(reason, report.Text, StringComparison.Ordinal);
    });

    [Fact]
    public void Finished_waits_are_not_logged_and_a_wait_for_an_event_is_no_warning() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("house", new NetworkOptions { LoggerFactory = _log });
        var producer = node.Streams.Produce<int>("prices");
        await Assert.ThrowsAsync<TimeoutException>(() => producer.When.Online().WaitAsync(TimeSpan.FromSeconds(5)).AsTask());
        var group = node.Groups.Join(GroupWorld.Key, static () => new BookCounter());
        await group.When.Online();
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.Empty(Reports);

        var change = group.When.LeaderChanged().WaitAsync().AsTask();
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.False(change.IsCompleted);
        Assert.Equal(LogLevel.Debug, Assert.Single(Reports).Level);
    });

    private static Func<Task> CreateWait(Network node, string kind)
    {
        switch (kind)
        {
            case "group":
                var group = node.Groups.Join(GroupWorld.Key, static () => new BookCounter());
                return () => group.When.Online().WaitAsync().AsTask();
            case "map":
                var map = node.Collections.Map<string, int>("stock");
                return () => map.When.Online().WaitAsync().AsTask();
            case "call":
                var caller = node.Functions.Caller(new FunctionDefinition<int, int>("double"));
                return () => caller.CallAsync(1).AsTask();
            case "read":
                var consumer = node.Streams.Consume<int>("prices");
                var read = consumer.ReadAsync().AsTask(); // a consumer allows one read at a time
                return () => read;
            default:
                var producer = node.Streams.Produce<int>("prices");
                return () => (kind switch
                {
                    "online" => producer.When.Online().WaitAsync(),
                    "subscribers" => producer.When.Subscribed().AtLeast(2).WaitAsync(),
                    _ => producer.WriteAsync(1),
                }).AsTask();
        }
    }
}
