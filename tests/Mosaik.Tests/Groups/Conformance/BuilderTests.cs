using Mosaik.Groups;

namespace Mosaik.Tests.Groups.Conformance;

/// <summary>Rust mosaik's test of the inputs to a group's id.</summary>
public abstract class BuilderTests : GroupConformanceTests
{
    [Fact]
    public Task Group_id_derived_from_config() => RunAsync(async env =>
    {
        var nodes = await env.StartManyAsync(2);
        var first = env.JoinElection(nodes[0]);
        var same = env.JoinElection(nodes[1], options: new GroupOptions { LogStore = new InMemoryLogStore() });
        var otherKey = env.JoinElection(nodes[1], GroupKey.FromSecret("another"));
        var otherMachine = env.Join(nodes[1]);
        Assert.Equal(first.Id, same.Id);
        Assert.Equal("691fd68d4d081ad30ad716104aeb47f973b86c71223ca21569a8884ce4bb6d43", first.Id.ToString());
        Assert.NotEqual(first.Id, otherKey.Id);
        Assert.NotEqual(first.Id, otherMachine.Id);
    });
}

/// <inheritdoc cref="BuilderTests"/>
public sealed class BuilderVirtualTests : BuilderTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunVirtuallyAsync(test);
}

/// <inheritdoc cref="BuilderTests"/>
public sealed class BuilderUdpTests : BuilderTests
{
    internal override Task RunAsync(Func<GroupTestEnvironment, Task> test) => RunOnUdpAsync(test);
}
