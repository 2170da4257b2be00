namespace Mosaik.Simulation.Deployments.Scenarios;

/// <summary>The world <c>deployments/cluster-id</c>: clusters and services that share a network name and key.</summary>
internal static class ClusterIdScenarios
{
    private const string Apart = "configured clusters stay apart";
    private const int SuspendedEvent = 4201;

    public static IWorld World { get; } = new ScenarioWorldKind(
        "deployments/cluster-id", "two clusters with different ids, a volume of the wrong cluster, and a service that has lost its data",
        ConnectClustersAsync, MountWrongVolumeAsync, LoseOneServiceAsync, ConnectThroughUnconfiguredVoterAsync);

    /// <summary>Each cluster adds a replica, and a service without the setting then meets both.</summary>
    private static async Task ConnectClustersAsync(ScenarioWorld world)
    {
        world.Replicas = world.Random.Pick(1, 2);
        var (blue, green) = (await DeployAsync(world, "blue"), await DeployAsync(world, "green"));
        await world.ConnectAsync();
        await world.PassAsync(5);
        var (newBlue, newGreen) = (world.Create(instance => instance.ClusterId = blue[0].ClusterId), world.Create(instance => instance.ClusterId = green[0].ClusterId));
        await world.StartAsync(newBlue, newGreen);
        await world.PassAsync(5);
        await world.DeployAsync(static instance => instance.Service = "mail");
        await world.ConnectAsync();
        await world.PassAsync(10);
        await world.ExpectStateAsync(Apart, "blue1", [.. blue, newBlue]);
        await world.ExpectStateAsync(Apart, "green1", [.. green, newGreen]);
    }

    /// <summary>A voter lacks the setting. So does another service, which brings green's id to blue before the two clusters meet.</summary>
    private static async Task ConnectThroughUnconfiguredVoterAsync(ScenarioWorld world)
    {
        world.Replicas = 2;
        var (green, mail) = (await DeployAsync(world, "green"), await world.DeployAsync(static instance => instance.Service = "mail"));
        await mail[0].WriteAsync("a");
        await world.ConnectAsync();
        await world.PassAsync(5);
        await world.StopAsync([.. green, .. mail]);
        var blue = await DeployAsync(world, "blue");
        await world.StartAsync(mail);
        await world.ConnectAsync();
        await world.PassAsync(10);
        world.Require(blue.All(HasOneId), Apart, "a configured node has adopted the ids that another service has collected");

        await world.StopAsync(mail);
        blue[0].ClusterId = null;
        await world.StartAsync(blue);
        await world.ExpectVotersAsync(blue);
        await world.StartAsync(green);
        await world.PassAsync(10);
        await world.StartAsync(mail);
        await world.ConnectAsync();
        await world.PassAsync(20);
        world.Require(blue.Concat(green).All(HasOneId), Apart, "a voter has adopted an id of another cluster");
        await world.ExpectStateAsync(Apart, "blue1", blue);
        await world.ExpectStateAsync(Apart, "green1", green);

        static bool HasOneId(Instance instance) => instance.Node.Groups.Context.Cluster.GetLocalIds().Count == 1;
    }

    private static async Task MountWrongVolumeAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var sides = world.Random.Shuffled([.. await DeployAsync(world, "blue"), .. await DeployAsync(world, "green")]);
        var (right, wrong, state) = (sides[0], sides[1], sides[0].State);
        wrong.ClusterId = right.ClusterId;
        await world.StartAsync(wrong);
        await world.ConnectAsync();
        world.Require(!await world.SucceedsAsync(wrong.WriteAsync("a")) && !wrong.IsReady, Apart, "the volume of another cluster is in use");
        await world.ExpectStateAsync(Apart, state, right);
    }

    /// <summary>The replica finds its cluster and reads the group of another service, but no copy of its own group is left.</summary>
    private static async Task LoseOneServiceAsync(ScenarioWorld world)
    {
        world.Replicas = 1;
        var other = (await DeployAsync(world, "a"))[0];
        var empty = world.Create(instance => (instance.Service, instance.ClusterId) = ("mail", other.ClusterId));
        await world.StartAsync(empty);
        await empty.ReadAsync(other.Service);
        world.Require(!await world.SucceedsAsync(empty.WriteAsync("b")) && !empty.IsReady, "no group starts empty with ClusterId", "the service has started empty");
    }

    /// <summary>Runs a first deployment with one write, and restarts it with its cluster id.</summary>
    private static async Task<Instance[]> DeployAsync(ScenarioWorld world, string write)
    {
        // A node is suspended while it has found only the other cluster.
        world.ExpectedErrors.Add(SuspendedEvent);
        var all = await world.DeployAsync();
        await all[0].WriteAsync(write);
        await world.PassAsync(1);
        foreach (var instance in all)
            instance.ClusterId = instance.Node.Groups.Context.Cluster.Id?.ToString() ?? throw new InvalidOperationException("A ready node has no cluster id.");
        await world.StartAsync(all);
        await world.ExpectVotersAsync(all);
        return all;
    }
}
