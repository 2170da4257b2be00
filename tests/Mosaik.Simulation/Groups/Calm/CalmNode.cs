using System.Net;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Groups.Calm;

/// <summary>One process: a node and the maps that it opened at startup.</summary>
internal sealed class CalmNode(int index, Network network, IReadOnlyList<Map<int, int>> maps, TimeSpan startedAt)
{
    public int Index => index;

    public Network Network => network;

    public IReadOnlyList<Map<int, int>> Maps => maps;

    public TimeSpan StartedAt => startedAt;

    public IPAddress Host => HostOf(index);

    public static IPAddress HostOf(int node) => new([10, 4, 0, (byte)(node + 1)]);

    public static SecretKey KeyOf(int node) => SecretKey.FromText($"node {node}");

    public static string AddressOf(int node) => $"{KeyOf(node).PeerId}@{HostOf(node)}:4433";

    public static CollectionOptions OptionsOf(int voters) => new() { Safety = voters == 0 ? Safety.Available : Safety.Majority(voters) };

    public bool IsOnline(int map) => maps[map].When.Online().IsMet;

    public bool Leads(int map) => LeaderOf(map) == network.Local.Id;

    public PeerId? LeaderOf(int map) => network.Groups.Find(maps[map].GroupId)?.Status.Current.Leader;

    public override string ToString() => $"n{index}";
}
