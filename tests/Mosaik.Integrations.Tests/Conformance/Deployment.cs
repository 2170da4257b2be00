using System.Runtime.CompilerServices;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>Nodes with simulated disks that open one data type, in virtual time.</summary>
internal sealed class Deployment(SimulatedWorld world, Subject subject, int replicas)
{
    public SimulatedWorld World => world;

    public Subject Subject => subject;

    public SimulationRandom Random { get; } = new(7);

    public static void Run(string type, int replicas, Func<Deployment, Task> scenario)
    {
        using var world = new SimulatedWorld();
        world.Run(() => scenario(new Deployment(world, Subject.All[type], replicas)), TimeSpan.FromMinutes(10));
    }

    public async Task<Member> StartAsync(ReplicationOptions? options = null, Member? restartOf = null, Ticket? ticket = null)
    {
        var disk = restartOf?.Disk ?? new FakeDisk(Random);
        var key = restartOf?.Key ?? Primitives.SecretKey.Random(Random);
        var node = await world.StartAsync("shop", new() { Replicas = replicas, SecretKey = key, Disk = new() { Disk = disk.Root } });
        if (ticket is not null)
            node.Discovery.AddTicket(ticket);
        return new Member(node, key, disk, subject.Open(node, options ?? new()));
    }

    /// <summary>Starts all replicas, and stores the item.</summary>
    public async Task<Member[]> FillAsync(ReplicationOptions? options = null, Ticket? ticket = null)
    {
        var members = new Member[replicas];
        for (var i = 0; i < replicas; i++)
            members[i] = await StartAsync(options, ticket: ticket);
        await ExpectAsync(hasItem: false, members);
        await members[0].Handle.WriteAsync();
        await ExpectAsync(hasItem: true, members);
        return members;
    }

    /// <summary>Waits until the members are online and ready, and checks their data.</summary>
    public async Task ExpectAsync(bool hasItem, params Member[] members)
    {
        await UntilAsync(() => members.All(static member => member.Status.IsOnline && member.IsReady));
        foreach (var member in members)
            Assert.Equal(hasItem, await member.Handle.HasItemAsync());
    }

    public async Task StayOfflineAsync(params Member[] members)
    {
        await world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.DoesNotContain(members, static member => member.Status.IsOnline);
    }

    public async Task UntilAsync(Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string text = "")
    {
        for (var steps = 0; !condition(); steps++)
        {
            Assert.True(steps < 600, text);
            await world.DelayAsync(TimeSpan.FromMilliseconds(200));
        }
    }

    /// <summary>Cuts the power of all these members at once, so that their disks lose whatever was not fsynced.</summary>
    public async Task CrashAsync(params Member[] members)
    {
        foreach (var member in members)
        {
            member.Disk.OperationsLeft = 0;
            world.Crash(member.Node);
        }

        foreach (var member in members)
        {
            await member.Node.DisposeAsync();
            member.Disk.OperationsLeft = int.MaxValue;
            member.Disk.LosePower();
        }
    }
}

/// <summary>A node that has opened the data type.</summary>
internal sealed record Member(Network Node, Primitives.SecretKey Key, FakeDisk Disk, Handle Handle)
{
    public GroupDriver Group { get; } = Node.Groups.Drivers.Single();

    public GroupStatus Status => Group.Status.Current;

    public bool IsReady => Node.CheckReadiness().IsReady;
}
