using Mosaik.Tests.Groups.Book;

namespace Mosaik.Tests.Groups;

/// <summary>Runs the example state machine of docs/guides/groups.md.</summary>
public sealed class BookCounterTests
{
    [Fact]
    public void The_documented_state_machine_counts()
    {
        using var world = new GroupWorld();
        world.Run(async () =>
        {
            var node = await world.StartAsync();
            await using var counter = node.Groups.Join(GroupWorld.Key, () => new BookCounter());
            await counter.When.Online();
            await counter.ExecuteAsync(new Book.CounterCommand.Increment(3));
            await counter.ExecuteAsync(new Book.CounterCommand.Decrement(1));
            long value = await counter.QueryAsync(default);
            Assert.Equal(2, value);
        });
    }

    [Fact]
    public void The_guide_contains_this_state_machine()
    {
        var source = File.ReadAllText(Repository.PathOf("tests", "Mosaik.Tests", "Groups", "BookCounter.cs"));
        var machine = source[source.IndexOf("[GenerateShape]", StringComparison.Ordinal)..];
        Assert.Contains(machine, File.ReadAllText(Repository.PathOf("docs", "guides", "groups.md")), StringComparison.Ordinal);
        Assert.InRange(machine.Split('\n').Length, 20, 40);
    }
}
