using System.CommandLine;

namespace Mosaik.Cli.Commands;

/// <summary>An option that can be repeated. The value of an omitted option is an empty array.</summary>
internal sealed class ListOption<T> : Option<T[]>
{
    public ListOption(string name, params string[] aliases)
        : base(name, aliases) => (Arity, DefaultValueFactory) = (ArgumentArity.OneOrMore, static _ => []);
}
