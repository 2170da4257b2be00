// A replica with a built-in client. Tests start and kill several of these, and control them with a line protocol.
//
//   Mosaik.EndToEnd.Member NETWORK REPLICAS KEY [PEER]
//   Mosaik.EndToEnd.Member table NAME CHECKPOINT [PEER...]     (see TableMember)
//   Mosaik.EndToEnd.Member forward NETWORK LISTEN PEER         (see Forwarder)
//   Mosaik.EndToEnd.Member contend NAME DIRECTORY [PEER...]    (see ContendingMember)
//   Mosaik.EndToEnd.Member machine NETWORK [FIRST]             (see MachineWriter)
//
// eng/compat runs this program beside the latest release's own build of it.
// MEMBER_DATA in the environment names its data directory.
// stdin:   stop = stop the client; all = read everything; peers = list the catalog; end of input = shut down gracefully.
// SIGTERM: stop the client and shut down gracefully.
// stdout:  address ADDRESS | leader ID | roster ID... | try TEXT TIME | ack TEXT TIME LEADER | refused TEXT |
//          read COUNT FROM TO | stopped | all TEXT... | whole True|False | ended PROBLEM | peers ID/START/VERSION...
//          ID and LEADER may be "none"
using System.Globalization;
using System.Net;
using System.Runtime.InteropServices;
using Mosaik;
using Mosaik.Discovery;
using Mosaik.EndToEnd.Member;
using Mosaik.Groups;
using Mosaik.Primitives;

if (args is ["table", var tableMember, var checkpoint, .. var tablePeers])
{
    await TableMember.RunAsync(tableMember, checkpoint, tablePeers);
    return;
}

if (args is ["forward", var networkName, var listen, var contact])
{
    await Forwarder.RunAsync(networkName, listen, contact);
    return;
}

if (args is ["contend", var contender, var directory, .. var rivals])
{
    await ContendingMember.RunAsync(contender, directory, rivals);
    return;
}

if (args is ["machine", var machineNetwork, .. var firstNumber])
{
    await MachineWriter.RunAsync(machineNetwork, firstNumber is [var first] ? long.Parse(first, CultureInfo.InvariantCulture) : null);
    return;
}

var terminated = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
using var signal = PosixSignalRegistration.Create(PosixSignal.SIGTERM, context =>
{
    context.Cancel = true;
    terminated.TrySetResult();
});
var options = GroupOptions.Replicas(int.Parse(args[1], CultureInfo.InvariantCulture)) with
{
    VoterReplacementDelay = TimeSpan.FromSeconds(1.5),
    Consensus = new ConsensusOptions
    {
        HeartbeatInterval = TimeSpan.FromMilliseconds(200),
        HeartbeatJitter = TimeSpan.FromMilliseconds(50),
        ElectionTimeout = TimeSpan.FromSeconds(1),
        ElectionTimeoutJitter = TimeSpan.FromMilliseconds(500),
        BootstrapDelay = TimeSpan.FromSeconds(1),
    },
};
await using var network = await OpenNode.StartAsync(args[0], new NetworkOptions
{
    SecretKey = SecretKey.FromText(args[2]),
    DataDirectory = Environment.GetEnvironmentVariable("MEMBER_DATA"),
    BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
    Discovery = new DiscoveryOptions { BootstrapPeers = [.. args.Skip(3).Select(EndpointAddress.Parse)] },
});
Console.WriteLine($"address {network.Local.Address}");
await using var group = network.Groups.Join(GroupKey.FromSecret(args[0]), new JournalMachine(), options);

using var stop = new CancellationTokenSource();
var client = new Client(group, $"{network.Local.Id.ToString()[..8]}.{Environment.ProcessId}");
var work = client.RunAsync(stop.Token);
while (await LineAsync() is { } line)
{
    if (line == "stop")
    {
        await stop.CancelAsync();
        await work;
        Console.WriteLine("stopped");
    }
    else if (line == "peers")
    {
        var entries = network.Discovery.Catalog.Peers.Select(static peer => peer.Entry).Append(network.Discovery.Me.Entry);
        Console.WriteLine($"peers {string.Join(' ', entries.OrderBy(static e => e.Id).Select(static e => $"{e.Id}/{e.Version.Start}/{e.ProtocolVersion}"))}");
    }
    else
    {
        Console.WriteLine($"all {string.Join(' ', await client.ReadAllAsync())}");
    }
}

await stop.CancelAsync();
await work;

async Task<string?> LineAsync()
{
    var reading = Task.Run(Console.In.ReadLine);
    return await Task.WhenAny(reading, terminated.Task) == reading ? await reading : null;
}
