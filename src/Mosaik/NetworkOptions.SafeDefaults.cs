namespace Mosaik;

/// <content>The safe defaults, and their exceptions.</content>
public sealed partial record NetworkOptions
{
    /// <summary>The risks that the node accepts deliberately. The default is <see cref="Allowances.None"/>.</summary>
    public Allowances Allow { get; init; }
}
