using System.CommandLine;
using System.Diagnostics;
using Mosaik.Hosting.Settings;

namespace Mosaik.Cli.Commands;

/// <summary>
/// Connects a command that names no peer to a development node: a local run of the project or solution in the working directory, which
/// records its address in a <see cref="DevelopmentNodeFile"/>.
/// </summary>
internal static class DevelopmentNodes
{
    private const int MaxDepth = 3, MaxDirectories = 2000;

    /// <summary>Returns the arguments that select the development node, or no arguments if the command does not need or find a node.</summary>
    /// <exception cref="UsageException">Nodes of several networks are running, and the command does not name a network.</exception>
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
            .Where(node => name is null || node.Network == name)
            .DistinctBy(static node => (node.Network, node.Key)).ToList();
        if (nodes.Count > 1)
        {
            throw new UsageException($"several development nodes are running ({string.Join(", ", nodes.Select(static node => node.Network))}); "
                + "select one with --network, or run the command in its project's directory");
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

    /// <summary>Searches the directory and its ancestors first, and then its subdirectories.</summary>
    private static IEnumerable<DevelopmentNodeFile> Find(DirectoryInfo start)
    {
        for (var directory = start; directory is not null; directory = directory.Parent)
        {
            if (ReadRunningNodes(directory) is [_, ..] nodes)
                return nodes;
        }

        return start.EnumerateDirectories("*", new EnumerationOptions { RecurseSubdirectories = true, MaxRecursionDepth = MaxDepth - 1 })
            .Take(MaxDirectories).SelectMany(ReadRunningNodes);
    }

    private static List<DevelopmentNodeFile> ReadRunningNodes(DirectoryInfo project) =>
        new DirectoryInfo(Path.Combine(project.FullName, DevelopmentNodeFile.RootDirectoryName)) is { Exists: true } root
            ? [.. root.EnumerateDirectories("*", new EnumerationOptions()).Select(ReadIfRunning).OfType<DevelopmentNodeFile>()]
            : [];

    private static DevelopmentNodeFile? ReadIfRunning(DirectoryInfo directory)
    {
        try
        {
            var node = DevelopmentNodeFile.Parse(File.ReadAllText(Path.Combine(directory.FullName, DevelopmentNodeFile.FileName)));
            using var process = node is null ? null : Process.GetProcessById(node.ProcessId); // throws if it has exited
            return node;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or ArgumentException)
        {
            return null; // the node has stopped, was killed, or belongs to another user
        }
    }
}
