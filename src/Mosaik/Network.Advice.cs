using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik;

/// <content>Chooses the options with which the CLI reaches this node's network, for the commands that the log recommends.</content>
public sealed partial class Network
{
    /// <summary>Returns null until the node has an address.</summary>
    private CommandAdvice? CreateCommandAdvice()
    {
        if (Local is null) // the transport logs while the constructor runs
            return null;
        var network = NetworkId.Name is { } name && CommandAdvice.IsPlain(name) && NetworkId.From(name) == NetworkId ? name : $"{NetworkId}";
        var networkOption = CommandAdvice.FormatOption("--network", network);

        // The CLI reads the address and the generated key of a development node from its project's directory.
        if (_options.Policy.IsSoleNode)
            return new CommandAdvice([networkOption], "Run the command in the project's directory.");
        var needsKey = _options.Key is not null && _options.Key != _rendezvous?.UserKey;
        return new CommandAdvice([networkOption, .. GetConnectionOptions()], needsKey ? CommandAdvice.KeyNote : null);
    }

    private string[] GetConnectionOptions()
    {
        if (_options.Reach == Reach.ThisMachine)
            return ["--reach this-machine"];
        if (_options is { Reach: Reach.LocalNetwork, MdnsInterfaces: [] })
            return ["--reach local-network"];

        // This node's own address works with every kind of discovery. IPv4 is preferred, because more hosts can reach it.
        var address = Local.Address;
        if (address.EndPoints.MinBy(static endPoint => endPoint.AddressFamily) is { } endPoint)
            return [CommandAdvice.FormatOption("--peer", $"{address.Id}@{endPoint}")];
        return address.Relays.FirstOrDefault() is { } relay
            ? [CommandAdvice.FormatOption("--peer", $"{address.Id}@{relay}"), CommandAdvice.FormatOption("--relay", relay)]
            : [];
    }
}
