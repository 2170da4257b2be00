namespace Mosaik.Cli.Databases;

/// <summary>A name of the form <c>DATABASE/TABLE</c>. A collection can have a slash in its own name, and then takes precedence.</summary>
internal sealed record TablePath(string Database, string Table)
{
    /// <summary>Splits a name at its last slash, because only the database's name can contain another one. Returns null if a part is missing.</summary>
    public static TablePath? Parse(string name) =>
        name.LastIndexOf('/') is > 0 and var slash && slash < name.Length - 1 ? new(name[..slash], name[(slash + 1)..]) : null;
}
