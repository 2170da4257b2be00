using System.CommandLine;
using Mosaik.Collections;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>Lets a replica decode the items that the CLI is about to store, because the CLI does not have the application's constructors and converters.</summary>
internal sealed class ReplicaCheck(Network network, CollectionReader reader, string outcome)
{
    public const string Escape = "or pass --unchecked to store it although the application's reads may then fail";

    public static readonly Option<bool> UncheckedOption = new("--unchecked")
    {
        Description = "Stores the items even if the application cannot read them, or would read null in a member that is not nullable. Default: a replica decodes them first.",
    };

    private readonly ClusterClient _client = new(network.Local, _ => reader.SharedInstance.Group.Driver.Context.Key);
    private PeerId[] _lastReplica = [];

    /// <summary>Refuses an item that the application cannot read.</summary>
    public async Task RequireReadableAsync(byte[][] item, CancellationToken cancellation)
    {
        if (await FindProblemsAsync([item], cancellation).ConfigureAwait(false) is [{ } problem])
            throw new ToolException($"the application cannot read the item: {problem.TrimEnd('.')}; correct it, {Escape}; {outcome}");
    }

    /// <summary>Returns for each item why the application cannot read it, or null.</summary>
    public async Task<IReadOnlyList<string?>> FindProblemsAsync(byte[][][] items, CancellationToken cancellation)
    {
        // The bonded members are known to be running, but this node may not have bonded with every member yet.
        var group = reader.SharedInstance.Group;
        var members = _lastReplica.Union(group.Bonds.Select(static bond => bond.PeerId)).Union(network.Discovery.Catalog.PeersOf(group.Id).Select(static peer => peer.Id));
        var failure = "";
        foreach (var member in members.Where(member => member != network.Local.Id))
        {
            try
            {
                if (await _client.DecodeAsync(new(member, group.Id, MemberReportFlags.None), reader.View.TableId, items, cancellation).ConfigureAwait(false) is not { } problems)
                    continue;
                _lastReplica = [member];
                return problems;
            }
            catch (Exception error) when (error is LinkException or MosaikTimeoutException)
            {
                failure = $" ({error.Message.TrimEnd('.')})";
            }
        }

        throw new ToolException(
            $"no replica can check that the application can read the items{failure}; start a replica of the application that opens the collection, runs Mosaik 0.4 or later "
            + $"and has SharesStatus enabled, or pass --unchecked to skip the check; {outcome}");
    }
}
