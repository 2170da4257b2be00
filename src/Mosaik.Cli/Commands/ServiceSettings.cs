namespace Mosaik.Cli.Commands;

/// <summary>The configuration of a service in whose environment the CLI runs, such as <c>Mosaik__Network</c> after <c>kubectl exec</c>.</summary>
internal sealed class ServiceSettings(IReadOnlyDictionary<string, string> variables)
{
    public const string Prefix = "Mosaik__";

    /// <summary>Whether this is the environment of a replica, and not of a separate pod for the CLI.</summary>
    public bool IsReplica => (Find(Prefix + "Listen") ?? Find(Prefix + "DataDirectory")) is not null;

    /// <summary>Returns a setting, or null if it is empty. As in a host, case is ignored, and a list may have one variable per element.</summary>
    public string? Find(string name)
    {
        var values = variables.Where(static v => !string.IsNullOrWhiteSpace(v.Value)).OrderBy(static v => v.Key, StringComparer.Ordinal).ToList();
        return values.Find(v => v.Key.Equals(name, StringComparison.OrdinalIgnoreCase)).Value
            ?? (string.Join(',', values.Where(v => v.Key.StartsWith(name + "__", StringComparison.OrdinalIgnoreCase)).Select(static v => v.Value)) is [_, ..] list ? list : null);
    }
}
