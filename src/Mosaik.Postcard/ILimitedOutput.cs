namespace Mosaik.Postcard;

/// <summary>An output that rejects long values, so that the encoder can stop before it allocates memory for one.</summary>
internal interface ILimitedOutput
{
    /// <summary>The encoder may throw <see cref="OutputLimitException"/> for a value above this length. The output still checks the final length.</summary>
    int MaxValueBytes { get; }
}

/// <summary>Encoding was stopped at <see cref="ILimitedOutput.MaxValueBytes"/>.</summary>
internal sealed class OutputLimitException(long minimumBytes) : Exception
{
    /// <summary>The encoded value has at least this many bytes.</summary>
    public long MinimumBytes => minimumBytes;
}
