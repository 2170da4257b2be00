using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;

namespace Mosaik;

/// <content>Tells the CLI how to reach this node's network, in the commands that the log recommends and in the address file.</content>
public sealed partial class Network
{
    private string? _addressFile;

    /// <summary>The value of <c>--network</c>: the name if it is known and needs no quoting, or else the id.</summary>
    private string NetworkArgument =>
        NetworkId.Name is { } name && CommandAdvice.IsPlain(name) && NetworkId.From(name) == NetworkId ? name : $"{NetworkId}";

    /// <summary>Returns null until the node has an address.</summary>
    private CommandAdvice? CreateCommandAdvice()
    {
        if (Local is null) // the transport logs while the constructor runs
            return null;
        var networkOption = CommandAdvice.FormatOption("--network", NetworkArgument);

        // The CLI reads the address and the generated key of a single node from its address file.
        if (_options.Policy.IsSoleNode)
            return new CommandAdvice([networkOption], $"Run the command in the {(_options.Policy.IsDevelopment ? "project's" : "node's data")} directory.");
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

    private void WriteAddressFile()
    {
        if (_options.AddressDirectory is not { } directory || Local.Address.EndPoints.FirstOrDefault() is not { } address)
            return;
        var key = _options is { IsKeyGenerated: true, Key: { } generatedKey } ? generatedKey : "";
        try
        {
            _addressFile = new NodeAddressFile(Environment.ProcessId, NetworkArgument, $"{Local.Id}@{address}", key).Write(directory);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogAddressFileFailed(_logger, error, directory); // a node with a full disk must still start
        }
    }

    private void DeleteAddressFile()
    {
        try
        {
            if (_addressFile is not null)
                File.Delete(_addressFile);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            LogAddressFileFailed(_logger, error, _options.AddressDirectory);
        }
    }

    [LoggerMessage(9461, LogLevel.Information, "The address file in {Directory} could not be updated, so the CLI may not find this node.")]
    private static partial void LogAddressFileFailed(ILogger logger, Exception error, string? directory);
}
