using System.CommandLine;
using System.Diagnostics;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Cli.Commands;

/// <summary>
/// Connects a command that names no peer to a development node or a single node: a local run of the project or solution in the working directory, which
/// records its address in a <see cref="NodeAddressFile"/>.
/// </summary>
internal static class DevelopmentNodes
{
    private const int MaxDepth = 3, MaxDataDepth = 7, MaxDirectories = 2000; // src/App/bin/Debug/net11.0/data/single has seven levels

    /// <summary>Returns the arguments that select the development node, or no arguments if the command does not need or find a node.</summary>
    /// <exception cref="UsageException">Several unrelated nodes are running, and the command does not select one.</exception>
    public static string[] GetArguments(ParseResult parseResult, string directory)
    {
        if (!parseResult.CommandResult.Command.Options.Contains(NodeOptions.Peers) || !Directory.Exists(directory))
            return [];
        if (IsAnySpecified(
            NodeOptions.Peers, NodeOptions.ReachOption, NodeOptions.Mdns, NodeOptions.Dht, NodeOptions.Relays, NodeOptions.Listen, NodeOptions.DataDirectory))
        {
            return []; // the user has chosen how to connect
        }

        var name = parseResult.GetResult(NodeOptions.Network)?.Tokens is [var token] ? token.Value : null;
        var nodes = Find(new DirectoryInfo(directory))
            .Where(node => name is null || node.Network == name || node.Network == $"{NetworkId.From(name)}")
            .DistinctBy(static node => (node.Network, node.Key)).ToList();
        if (nodes.Count > 1)
        {
            var networks = nodes.ConvertAll(static node => node.Network);
            var hasDistinctNames = networks.Distinct(StringComparer.Ordinal).Count() == networks.Count;
            throw new UsageException($"several development nodes are running ({string.Join(", ", networks)}); "
                + $"{(hasDistinctNames ? "select one with --network, or " : "to select one, ")}run the command in its project's directory or data directory");
        }

        if (nodes is not [var selectedNode])
            return [];
        List<string> arguments = [$"{NodeOptions.Peers.Name}={selectedNode.Peer}"];
        if (name is null)
            arguments.Add($"{NodeOptions.Network.Name}={selectedNode.Network}");
        if (selectedNode.Key.Length > 0 && !IsAnySpecified(NodeOptions.NetworkKeyOption.ValueOption, NodeOptions.NetworkKeyOption.FileOption))
            arguments.Add($"{NodeOptions.NetworkKeyOption.ValueOption.Name}={selectedNode.Key}");
        return [.. arguments];

        bool IsAnySpecified(params Option[] options) => options.Any(option => parseResult.GetResult(option) is { Implicit: false });
    }

    /// <summary>Searches the directory and its ancestors first, and then its subdirectories. A single node's file is in its data directory.</summary>
    private static IEnumerable<NodeAddressFile> Find(DirectoryInfo start)
    {
        for (var directory = start; directory is not null; directory = directory.Parent)
        {
            if (ReadRunningNodes(directory) is [_, ..] nodes)
                return nodes;
            if (ReadSingleNode(directory) is { } node)
                return [node];
        }

        return GetSubdirectories(MaxDepth).SelectMany(ReadRunningNodes)
            .Concat(GetSubdirectories(MaxDataDepth).Select(ReadSingleNode).OfType<NodeAddressFile>());

        IEnumerable<DirectoryInfo> GetSubdirectories(int depth) =>
            start.EnumerateDirectories("*", new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = depth - 1 }).Take(MaxDirectories);
    }

    private static NodeAddressFile? ReadSingleNode(DirectoryInfo directory) =>
        File.Exists(Path.Combine(directory.FullName, RedoFence.NodeFileName)) ? ReadIfRunning(directory) : null;

    private static List<NodeAddressFile> ReadRunningNodes(DirectoryInfo project) =>
        new DirectoryInfo(Path.Combine(project.FullName, NodeAddressFile.DevelopmentDirectoryName)) is { Exists: true } root
            ? [.. root.EnumerateDirectories("*", new EnumerationOptions()).Select(ReadIfRunning).OfType<NodeAddressFile>()]
            : [];

    private static NodeAddressFile? ReadIfRunning(DirectoryInfo directory)
    {
        try
        {
            var node = NodeAddressFile.Read(directory.FullName);
            using var process = node is null ? null : Process.GetProcessById(node.ProcessId); // throws if it has exited
            return node;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null; // the node has stopped, was killed, or belongs to another user
        }
    }
}
