using System.Text.Json.Serialization;

namespace RealWorld;

/// <summary>A request body, which wraps its fields in one of these properties.</summary>
internal sealed record Envelope(UserInput? User, ArticleInput? Article, CommentInput? Comment);

internal sealed record UserInput(string? Username, string? Email, string? Password, string? Bio, string? Image);

internal sealed record ArticleInput(string? Title, string? Description, string? Body, string?[]? TagList);

internal sealed record CommentInput(string? Body);

/// <summary>A validated new article, whose tags are distinct and sorted.</summary>
internal sealed record Draft(string Title, string Description, string Body, string[] TagList);

internal sealed record Account(long Id, string Name, string Email, string Hash, string? Bio, string? Image);

internal sealed record Profile(string Username, string? Bio, string? Image, bool Following);

/// <summary>An article as one reader sees it. Lists omit the body.</summary>
internal sealed record ArticleView(
    string Slug, string Title, string Description, [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] string? Body,
    IEnumerable<string> TagList, DateTime CreatedAt, DateTime UpdatedAt, bool Favorited, long FavoritesCount, Profile Author);

internal sealed record Page(List<ArticleView> Articles, long ArticlesCount);

internal sealed record CommentView(long Id, DateTime CreatedAt, DateTime UpdatedAt, string Body, Profile Author);
