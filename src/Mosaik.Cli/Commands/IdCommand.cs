using System.CommandLine;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Primitives;

namespace Mosaik.Cli.Commands;

/// <summary><c>mosaik id</c>: derives a peer id from a secret, generates a new node identity, or prints the id that a name hashes to.</summary>
internal static class IdCommand
{
    private static readonly Option<string?> Name = new("--name")
    {
        HelpName = "TEXT",
        Description = "Prints the id of the network, stream, collection or tag with this name, instead of a peer id.",
        CustomParser = NodeOptions.ParseName,
    };

    public static Command Create()
    {
        var command = new Command(
            "id", "Prints the peer id of a secret. Without a secret, generates an identity and prints its "
                + "id and secret.");
        NodeOptions.Secret.AddTo(command);
        command.Options.Add(Name);
        command.Options.Add(NodeOptions.Json);
        command.SetAction(static parseResult =>
        {
            var (id, newSecret) = parseResult.GetValue(Name) is { } name ? (UniqueId.From(name).ToString(), null) : GetOrCreateIdentity(parseResult);
            var output = parseResult.InvocationConfiguration.Output;
            if (parseResult.GetValue(NodeOptions.Json))
                output.WriteLine(JsonLine.Format(("id", id), ("secret", newSecret)));
            else
                output.WriteLine(newSecret is null ? id : $"id:     {id}\nsecret: {newSecret}");
            return ExitCode.Success;
        });
        return command;
    }

    /// <summary>Returns the peer id, and the secret only if it was generated here. The CLI never prints any other secret.</summary>
    private static (string Id, string? NewSecret) GetOrCreateIdentity(ParseResult parseResult)
    {
        var secretText = NodeOptions.Secret.ReadValue(parseResult);
        var secret = secretText is null ? SecretKey.Generate() : SecretKey.FromText(secretText);
        return (secret.PeerId.ToString(), secretText is null ? Convert.ToHexStringLower(secret.ExportSeed()) : null);
    }
}
